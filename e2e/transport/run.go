package transport

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

//go:embed cases.json
var casesJSON []byte

// defaultTimeoutMs is long enough for a busy machine. Cases that run into it set their own.
const defaultTimeoutMs = 20_000

// testCase is an entry of cases.json.
type testCase struct {
	Name      string
	Calls     []string // each one is run separately; default: append
	Nodes     []node   // in the order of FASTPACA_ADDR
	Untrusted bool     // the client is not given the certificate of the nodes
	Proxy     bool     // HTTP_PROXY and HTTPS_PROXY are set
	NoProxy   string   // NO_PROXY; {port} is the port of the first node
	TimeoutMs int
	Clients   int // that make the call in one process; default: 1

	Fails    bool   // the call must fail, and the store must not have been reached
	Error    string // a part of the error message
	Proxied  bool   // the proxy must have been used
	Requests int    // the number of requests to the nodes, if it is not 0
	NoKey    bool   // the store must not get the API key
	Probed   *bool  // whether a node must have got a probe; default: either
}

func runCases(t *testing.T, drive driver) {
	runEach(t, loadCases(t), drive)
}

func loadCases(t *testing.T) []testCase {
	var cases []testCase
	decoder := json.NewDecoder(bytes.NewReader(casesJSON))
	decoder.DisallowUnknownFields()
	require.NoError(t, decoder.Decode(&cases))
	return cases
}

func runEach(t *testing.T, cases []testCase, drive driver) {
	for _, c := range cases {
		if c.Calls == nil {
			c.Calls = []string{"append"}
		}
		for _, call := range c.Calls {
			t.Run(c.Name+"/"+call, func(t *testing.T) { c.run(t, call, drive) })
		}
	}
}

func (c testCase) run(t *testing.T, call string, drive driver) {
	m := startMocks(t, c)
	timeout := strconv.Itoa(cmp.Or(c.TimeoutMs, defaultTimeoutMs))
	clients := cmp.Or(c.Clients, 1)
	result := drive(t, m.env, call, timeout, strconv.Itoa(clients))

	m.mu.Lock()
	defer m.mu.Unlock()
	if c.Fails {
		require.True(t, strings.HasPrefix(result, "error: "), "the driver printed %q", result)
		require.Contains(t, result, m.expand(c.Error))
		require.Empty(t, m.stored, "requests that reached the store")
	} else {
		require.Equal(t, "ok", result)
		require.Len(t, m.stored, clients, "requests that reached the store")
		require.Equal(t, routes[call], m.stored[0].route)
		require.Equal(t, !c.NoKey, m.stored[0].authorization == "Bearer "+apiKey, "the store got the API key")
	}
	if c.Requests > 0 {
		require.Len(t, m.received, c.Requests)
	}
	require.Equal(t, c.Proxied, m.proxied, "the proxy was used")
	if c.Probed != nil {
		require.Equal(t, *c.Probed, m.probed, "a node got a probe")
	}
	if call == "append" {
		for _, r := range slices.Concat(m.received, m.stored) {
			require.JSONEq(t, `{"message":{"role":"user","content":"hi"}}`, r.body)
			require.NotEmpty(t, r.key)
			require.Equal(t, m.received[0].key, r.key, "every attempt has the same Idempotency-Key")
		}
	}
}

// affectsTransport reports whether an environment entry of the test would change the driver.
func affectsTransport(entry string) bool {
	name, _, _ := strings.Cut(strings.ToUpper(entry), "=")
	return strings.HasSuffix(name, "_PROXY") || strings.HasPrefix(name, "SSL_CERT_") ||
		name == "NODE_EXTRA_CA_CERTS" || name == "FASTPACA_ADDR" || name == "FASTPACA_API_KEY"
}
