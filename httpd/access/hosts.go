package access

import (
	"net"
	"net/netip"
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

func isLoopbackHost(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil { // it has no port
		name = strings.Trim(host, "[]")
	}
	addr, err := netip.ParseAddr(name)
	if err == nil {
		// A connection to 0.0.0.0 goes to the same machine.
		return addr.IsLoopback() || addr.IsUnspecified()
	}
	// RFC 6761 reserves these names for loopback.
	name = strings.TrimSuffix(name, ".")
	return name == "localhost" || strings.HasSuffix(name, ".localhost")
}
