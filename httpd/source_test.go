package httpd

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

const (
	nodeAddress    = "192.0.2.1"
	privateAddress = "192.168.1.6"
	publicAddress  = "198.51.100.9"
)

// addressed is a connection in memory that reports the addresses of one between two machines.
type addressed struct {
	net.Conn
	source string
}

func (c addressed) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.ParseIP(nodeAddress)} }
func (c addressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.source)} }

// addressedListener gives its connections one source.
type addressedListener struct {
	net.Listener
	source string
}

func (l addressedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return addressed{c, l.source}, err
}

// from sends a request over a connection in memory, which the server sees as coming from source.
func (g *rig) from(source, request string) *answer {
	g.t.Helper()
	network := memnet.New()
	ln, err := network.ListenAnywhere()
	require.NoError(g.t, err)
	go g.s.Serve(addressedListener{ln, source}) // until the rig shuts down
	c, err := network.Dial(g.t.Context(), ln.Addr().String())
	require.NoError(g.t, err)
	defer c.Close()
	_, err = io.WriteString(c, request)
	require.NoError(g.t, err)
	method, _, _ := strings.Cut(request, " ")
	a, err := readAnswer(bufio.NewReader(c), method)
	require.NoError(g.t, err)
	return a
}

func forNetwork(c *Config) {
	c.Keyless = &access.Keyless{}
	c.Keyless.ExpectOthers(nil)
}

func TestPublicAddressReachesNoContext(t *testing.T) {
	g := newRig(t, forNetwork)
	g.ok(201, "PUT", "/v1/contexts/c", "")
	writes := g.store.Writes.Load()
	for _, op := range allOperations(nil) {
		path := strings.ReplaceAll(string(op.route), "{id}", "c")
		if !isAPI([]byte(path)) {
			continue
		}
		for _, body := range []string{"", oneMessage} { // the second has the form of the fast path
			direct := g.from(publicAddress, g.request(op.method, path, body))
			proxied := g.from("127.0.0.1", g.request(op.method, path, body, "X-Forwarded-For: "+publicAddress))
			for _, a := range []*answer{direct, proxied} {
				require.Equal(t, 403, a.status, "%s %s", op.method, path)
				require.Regexp(t, publicAddress+".*FASTPACA_API_KEY.*FASTPACA_OPEN_TO", a.body)
			}
		}
	}
	require.Equal(t, writes, g.store.Writes.Load())
	for _, path := range []string{"/health/live", "/health/ready", "/metrics"} {
		require.Equal(t, 200, g.from(publicAddress, g.request("GET", path, "")).status, path)
	}
}

const oneMessage = `{"message":{"role":"user","parts":[{"type":"text","text":"x"}]}}`

func TestSourceDecidesOnlyWithoutAKey(t *testing.T) {
	f := func(g *rig, status int, source string, headers ...string) {
		t.Helper()
		for _, path := range []string{"/v1/contexts/c/messages?create=true", "/v1/contexts/c/messages"} {
			require.Equal(t, status, g.from(source, g.request("POST", path, oneMessage, headers...)).status, "%s %s", source, headers)
		}
	}
	laptop := newRig(t)
	f(laptop, 201, "127.0.0.1")
	f(laptop, 201, "::1")
	f(laptop, 201, nodeAddress)
	f(laptop, 403, privateAddress)
	f(laptop, 403, privateAddress, "X-Forwarded-For: 127.0.0.1")
	f(laptop, 201, "127.0.0.1", "X-Forwarded-For: "+privateAddress)

	server := newRig(t, forNetwork)
	f(server, 201, privateAddress)
	f(server, 201, privateAddress, "X-Forwarded-For: 10.0.0.7, 10.0.0.8:5000", "Forwarded: for=unknown;by="+nodeAddress)
	f(server, 403, publicAddress, "X-Real-IP: "+privateAddress)
	f(server, 403, privateAddress, "X-Forwarded-For: 10.0.0.7,"+publicAddress)
	f(server, 403, privateAddress, "X-Forwarded-For: 10.0.0.7", "x-forwarded-for: "+publicAddress+":5000")
	f(server, 403, privateAddress, "X-Real-IP: ::ffff:"+publicAddress)
	f(server, 403, privateAddress, `Forwarded: proto=https;For="[2001:db8::1]:5000"`)

	keyed := newRig(t, withKeys(t, "a write")).with("a")
	f(keyed, 201, publicAddress, "X-Forwarded-For: 203.0.113.4")
}

func TestBrowserNeedsAPrivateNameOnEveryInterface(t *testing.T) {
	g := newRig(t, forNetwork, allowApp)
	for host, status := range map[string]int{
		"localhost:4000": 200, "10.0.0.1:4000": 200, "fastpaca.internal:4000": 200, "app.example.com": 200, "pages.example.com:4000": 403,
	} {
		request := g.request("GET", "/v1/contexts", "", "Sec-Fetch-Site: same-origin")
		require.Equal(t, status, g.from(privateAddress, strings.Replace(request, "Host: localhost", "Host: "+host, 1)).status, host)
	}
}

func TestSourceGuardsJoinsWithoutASecret(t *testing.T) {
	f := func(needNoSecret bool, source string, status int, headers ...string) {
		t.Helper()
		g := newRig(t, forNetwork, func(c *Config) {
			c.Peer = func(c net.Conn) { _ = c.Close() }
			c.PeersNeedNoSecret = needNoSecret
		})
		a := g.from(source, "GET /internal/peer HTTP/1.1\r\nHost: n\r\nConnection: Upgrade\r\nUpgrade: fastpaca-peer\r\n"+
			strings.Join(headers, "")+"\r\n")
		require.Equal(t, status, a.status, source)
	}
	f(true, privateAddress, 101)
	f(true, publicAddress, 403)
	f(false, publicAddress, 101)
	f(true, privateAddress, 403, "X-Forwarded-For: "+publicAddress+"\r\n")
	f(true, "127.0.0.1", 403, "Forwarded: for="+publicAddress+"\r\n")
	f(true, "127.0.0.1", 101, "X-Forwarded-For: "+privateAddress+"\r\n")
	f(true, "127.0.0.1", 101, "X-Forwarded-For: 127.0.0.1\r\n")
	f(false, privateAddress, 101, "X-Forwarded-For: "+publicAddress+"\r\n")
}

func TestMetricsNameContextsOnlyToThoseWhoCanListThem(t *testing.T) {
	const named = "ids=true"
	series := func(c *Config) {
		c.Metrics = func(w io.Writer, withIDs bool) { fmt.Fprintf(w, "# ids=%t\n", withIDs) }
	}
	f := func(g *rig, source string, onMainPort, onOwnPort bool) {
		t.Helper()
		a := g.from(source, g.request("GET", "/metrics", ""))
		require.Equal(t, 200, a.status)
		require.Equal(t, onMainPort, strings.Contains(a.body, named))

		request, response := httptest.NewRequest("GET", "/metrics", nil), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+g.auth)
		g.s.ServeMetrics(response, request)
		require.Equal(t, onOwnPort, strings.Contains(response.Body.String(), named))
	}
	open := newRig(t, series, forNetwork)
	f(open, privateAddress, true, false)
	f(open, publicAddress, false, false)

	keyed := newRig(t, series, withKeys(t, "all read", "shop admin prefix=shop:"))
	f(keyed, "127.0.0.1", false, false)
	f(keyed.with("wrong"), "127.0.0.1", false, false)
	f(keyed.with("shop"), "127.0.0.1", false, false)
	f(keyed.with("all"), publicAddress, true, true)
}

func TestOtherMachineIsComparedAsIPv4(t *testing.T) {
	require.Equal(t, netip.MustParseAddr(privateAddress), otherMachine(addressed{source: "::ffff:" + privateAddress}))
}
