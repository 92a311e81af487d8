package access

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

// TrustsHost reports whether a browser may address the node with this Host header: it is a loopback
// name or address, or the host of a listed origin. The owner of any other name can make it resolve
// to 127.0.0.1 (DNS rebinding).
func (o *Origins) TrustsHost(header []byte) bool {
	host := strings.ToLower(string(header))
	if isLoopbackHost(host) {
		return true
	}
	// The header does not say whether a proxy has terminated TLS.
	return o.Has([]byte(canonical("http://"+host))) || o.Has([]byte(canonical("https://"+host)))
}

// privateSuffixes end names that nobody can register in the public DNS.
var privateSuffixes = []string{".internal", ".local", ".localdomain", ".lan", ".home.arpa", ".svc"}

// TrustsHost reports whether a Host header is one that no foreign web page can have: an address, a
// name without a dot, a private name, or one that the operator has given the cluster.
func (k *Keyless) TrustsHost(header []byte) bool {
	name := nameOf(strings.ToLower(string(header)))
	_, err := netip.ParseAddr(name)
	if err == nil || !strings.Contains(name, ".") || slices.Contains(k.Names, name) {
		return true
	}
	return slices.ContainsFunc(privateSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// nameOf returns a Host header without its port, brackets and final dot.
func nameOf(host string) string {
	name, _, err := net.SplitHostPort(host)
	if err != nil { // it has no port
		name = strings.Trim(host, "[]")
	}
	return strings.TrimSuffix(name, ".")
}

func isLoopbackHost(host string) bool {
	name := nameOf(host)
	addr, err := netip.ParseAddr(name)
	if err == nil {
		// A connection to 0.0.0.0 goes to the same machine.
		return addr.IsLoopback() || addr.IsUnspecified()
	}
	// RFC 6761 reserves these names for loopback.
	return name == "localhost" || strings.HasSuffix(name, ".localhost")
}
