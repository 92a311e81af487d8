//go:build !race

package httpd

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/store/storetest"
)

// endless is a client that sends the same request count times.
type endless struct {
	script
	request []byte
	sent    int // bytes of the request under way
	count   int
}

func (c *endless) Read(b []byte) (int, error) {
	if c.count == 0 {
		return 0, net.ErrClosed
	}
	n := copy(b, c.request[c.sent:])
	if c.sent += n; c.sent == len(c.request) {
		c.sent = 0
		c.count--
	}
	return n, nil
}

func (c *endless) Write(b []byte) (int, error) { return len(b), nil }

// TestQuickAllocatesNothing from the bytes of the request to those of the answer.
func TestQuickAllocatesNothing(t *testing.T) {
	s := New(Config{Store: &ackStore{Memory: storetest.NewMemory()}, Counter: testCounter(t), APIKey: "key"})
	g := &rig{t: t, auth: "key"}
	for _, request := range []string{longRequest(g, 250), longRequest(g, 250, "Idempotency-Key: k"), longRequest(g, 30_000)} {
		requireNoAllocs(t, s, request)
	}
}

func TestCheckOfTheSourceAllocatesNothing(t *testing.T) {
	cfg := Config{Store: &ackStore{Memory: storetest.NewMemory()}, Counter: testCounter(t)}
	forNetwork(&cfg)
	requireNoAllocsFrom(t, New(cfg), netip.MustParseAddr(privateAddress), longRequest(&rig{t: t}, 250))
}

// TestNamedKeysAllocateNothing on the fast path, also with a request id and with all writes
// audited.
func TestNamedKeysAllocateNothing(t *testing.T) {
	log := ops.NewLogger(io.Discard, ops.LevelError)
	defer log.Close()
	audit := log.Audit()
	defer audit.Close()
	// Fill the pool of lines, as the first moments of load do.
	lines := make([]*ops.LogLine, 4000)
	for i := range lines {
		lines[i] = audit.Line(ops.LevelInfo, "warm").Str("room", strings.Repeat("x", 500))
	}
	for _, line := range lines {
		line.Send("")
	}
	time.Sleep(50 * time.Millisecond)
	for _, level := range []AuditLevel{AuditSecurity, AuditWrites} {
		cfg := Config{Store: &ackStore{Memory: storetest.NewMemory()}, Counter: testCounter(t), Audit: audit, AuditLevel: level}
		withKeys(t, "app write c")(&cfg)
		g := &rig{t: t, auth: "app"}
		requireNoAllocs(t, New(cfg), longRequest(g, 250))
		requireNoAllocs(t, New(cfg), longRequest(g, 250, "X-Request-Id: r", "traceparent: "+sampleTraceparent))
	}
}

func (c *endless) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// requireNoAllocs has the quick way of s answer the same request many times.
func requireNoAllocs(t *testing.T, s *Server, request string) {
	t.Helper()
	requireNoAllocsFrom(t, s, netip.Addr{}, request)
}

// requireNoAllocsFrom is requireNoAllocs for a client on another machine.
func requireNoAllocsFrom(t *testing.T, s *Server, source netip.Addr, request string) {
	t.Helper()
	from := &endless{request: []byte(request)}
	c := &conn{Conn: from, l: &listener{s: s, period: time.Second}, source: source}
	b := make([]byte, readBufferSize)
	run := func() {
		from.count = 10
		c.quick.boundary = true
		if n, err := c.Read(b); n != 0 || err == nil || from.count != 0 {
			t.Fatal(n, err, from.count)
		}
	}
	run()
	require.Zero(t, testing.AllocsPerRun(100, run))
}
