package peers

import (
	"fmt"
	"net/http"
	"net/netip"
)

// PortkeyArgs returns the command line of Portkey's AI gateway, without its console. It listens on
// all interfaces, since it has no setting for the host. It always waits 25 ms before the first chunk.
//
// It needs these versions:
//
//	npm install --prefix bin/portkey --ignore-scripts @portkey-ai/gateway@1.15.2 @hono/node-server@1.13.8 @hono/node-ws@1.2.0
//	go run ./bench -perf gateway -portkey bin/portkey/node_modules/.bin/gateway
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
