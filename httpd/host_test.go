package httpd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// asHost sends a request with another Host header than the rig's.
func (g *rig) asHost(host, method, path, body string, headers ...string) *answer {
	return g.raw(strings.Replace(g.request(method, path, body, headers...), "Host: localhost", "Host: "+host, 1))
}

func TestOpenNodeRejectsBrowsersUnderForeignNames(t *testing.T) {
	const browser = "User-Agent: Mozilla/5.0"
	g := newRig(t, allowApp)
	g.ok(201, "PUT", "/v1/contexts/c", "")
	one := `{"message":` + textMessage("x") + `}`
	writes := g.store.writes.Load()
	for _, op := range append(servedOperations(), operation{method: "GET", route: "/"}) {
		path := strings.ReplaceAll(string(op.route), "{id}", "c")
		for _, header := range []string{"Origin: http://page.test:4000", "Sec-Fetch-Site: same-origin", browser, "Accept-Language:"} {
			if op.method != "GET" && !strings.HasPrefix(header, "Origin") {
				continue // browsers send Origin with every write
			}
			a := g.asHost("page.test:4000", op.method, path, one, header, "X-Forwarded-Host: localhost")
			require.Equal(t, 403, a.status, "%s %s with %s", op.method, path, header)
			require.Contains(t, a.body, "FASTPACA_ALLOWED_ORIGINS")
		}
	}
	require.Equal(t, writes, g.store.writes.Load())

	for host, status := range map[string]int{
		"localhost": 200, "LOCALHOST.:4000": 200, "app.localhost:4000": 200, "127.0.0.2:4000": 200, "[::1]:4000": 200, "[::1]": 200,
		"0.0.0.0:4000": 200, "app.example.com": 200, "app.example.com:443": 200,
		"app.example.com:4000": 403, "localhost.page.test": 403, "127.0.0.1.page.test": 403, "notlocalhost": 403,
	} {
		require.Equal(t, status, g.asHost(host, "GET", "/v1/contexts/c", "", browser).status, host)
	}
	for _, program := range [][]string{
		{"User-Agent: curl/8.5.0"},
		{"User-Agent: node", "Accept-Language: *", "Sec-Fetch-Mode: cors"},
		{"User-Agent: Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4.1"},
	} {
		require.Equal(t, 200, g.asHost("chat.example.com", "GET", "/v1/contexts/c", "", program...).status, program)
	}
	// A page does not have the key, so a node with one accepts any name.
	keyed := newRig(t, withKeys(t, "a read")).with("a")
	require.Equal(t, 200, keyed.asHost("chat.example.com", "GET", "/v1/contexts", "", browser).status)
}
