package peers

import (
	"fmt"
	"net/http"
	"net/netip"
)

// PortkeyArgs returns the command line of Portkey's AI gateway, without its console. It listens on
// all interfaces, since it has no setting for the host.
func PortkeyArgs(program string, addr netip.AddrPort) []string {
	return []string{program, "--headless", fmt.Sprint("--port=", addr.Port())}
}

// PortkeyHeader returns the headers that send a request to upstream.
func PortkeyHeader(upstream string) http.Header {
	return http.Header{
		"X-Portkey-Provider":    {"openai"},
		"X-Portkey-Custom-Host": {upstream + "/v1"},
	}
}
