package httpd

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"
)

// longRequest is an append whose body has size bytes.
func longRequest(g *rig, size int, headers ...string) string {
	const empty = `{"message":{"role":"user","parts":[{"type":"text","text":""}]}}`
	text := strings.Repeat("0123456789abcdef", size/16+1)[:size-len(empty)]
	body := strings.Replace(empty, `""`, `"`+text+`"`, 1)
	return g.request("POST", "/v1/contexts/c/messages", body, headers...)
}

// TestQuickReadsTheRest of a request that comes in pieces, whether it fits fasthttp's buffer or
// not.
func TestQuickReadsTheRest(t *testing.T) {
	larger := func(cfg *Config) { cfg.MaxBodyBytes = 1 << 20 }
	for _, by := range []int{0, 1} {
		plain, quick := newTestCluster(t, 2, larger), newTestCluster(t, 2, larger)
		for _, c := range []*testCluster{plain, quick} {
			c.nodes[0].ok(201, "PUT", "/v1/contexts/c", "")
		}
		for _, size := range []int{100, 8000, readBufferSize, 20_000, quickMaxBody - 1, quickMaxBody} {
			for _, cut := range []int{0, 1, 77, 5000} { // bytes of the body that come with the head
				request := longRequest(quick.nodes[by], size, "Idempotency-Key: "+itoa(size)+"-"+itoa(cut))
				head := strings.Index(request, "\r\n\r\n") + 4
				at := min(head+cut, len(request)-1)
				want := plainly(plain.nodes[by], request)
				require.Contains(t, want, " 201 ")
				got, rest := quickly(quick.nodes[by].s, request[:at], request[at:])
				require.Empty(t, rest)
				require.Equal(t, want, got)
			}
		}
	}
}

// TestQuickReadsNoMore than it answers: everything else gets to fasthttp as it was sent.
func TestQuickReadsNoMore(t *testing.T) {
	g := newRig(t, func(cfg *Config) { cfg.MaxBodyBytes, cfg.APIKey = 30_000, "key" })
	g.auth = "key"
	g.ok(201, "PUT", "/v1/contexts/c", "")
	good := longRequest(g, 20_000)
	for name, request := range map[string]string{
		"beyond the node's limit": longRequest(g, 30_001),
		"beyond the quick way's":  longRequest(g, quickMaxBody+1),
		"without the API key":     strings.Replace(good, "Bearer key", "Bearer kex", 1),
	} {
		_, rest := quickly(g.s, request)
		require.Equal(t, request[:readBufferSize], rest, name)
	}
	for name, request := range map[string]string{
		"cut short": good[:len(good)-1],
		"no JSON":   strings.Replace(good, "]}}", "]]}", 1),
		"no role":   strings.Replace(good, `"role"`, `"rule"`, 1),
	} {
		answers, rest := quickly(g.s, request)
		require.Empty(t, answers, name)
		require.Equal(t, request, rest, name)
	}
	g.isError(g.raw(longRequest(g, 30_001)), 413, "payload_too_large")
	g.isError(g.raw(strings.Replace(good, "]}}", "]]}", 1)), 400, "invalid_json")
	require.Equal(t, 201, g.raw(good).status)
	require.Equal(t, 201, g.raw(longRequest(g, 30_000)).status)
}

// servedConn is the server's side of the client's connection c; nil: there is none.
func servedConn(s *Server, c net.Conn) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.listeners[0]
	l.mu.Lock()
	defer l.mu.Unlock()
	for served := range l.conns {
		if served.RemoteAddr().String() == c.LocalAddr().String() {
			return served
		}
	}
	return nil
}

// stageOf is the stage of the quick way on the client's connection c.
func stageOf(s *Server, c net.Conn) uint32 {
	if served := servedConn(s, c); served != nil {
		return served.quick.stage.Load()
	}
	return quickClosed
}

// TestQuickDoesNotWaitForSlowClients: fasthttp waits for the rest of a request that does not come,
// and answers it when it does.
func TestQuickDoesNotWaitForSlowClients(t *testing.T) {
	g := newRig(t, func(cfg *Config) { cfg.ReadTimeout = 5 * time.Second })
	c := g.dial()
	r := bufio.NewReader(c)
	send := func(b string) {
		_, err := io.WriteString(c, b)
		require.NoError(t, err)
	}
	expect := func(status int) {
		t.Helper()
		a, err := readAnswer(r, "POST")
		require.NoError(t, err)
		require.Equal(t, status, a.status, a.body)
	}
	send(g.request("PUT", "/v1/contexts/c", ""))
	expect(201)
	for range 2 {
		for _, request := range []string{longRequest(g, 200), longRequest(g, 20_000)} {
			send(request)
			expect(201)
			eventually(t, func() bool { return stageOf(g.s, c) == quickWaiting })
			send(request[:len(request)-100])
			eventually(t, func() bool { return stageOf(g.s, c) == quickOff })
			send(request[len(request)-100:])
			expect(201)
		}
	}
	require.Contains(t, g.ok(200, "GET", "/v1/contexts/c", ""), `"last_seq":8`)
}

// TestQuickKeepsTheDeadline: a request in pieces has ReadTimeout in all, whoever reads it.
func TestQuickKeepsTheDeadline(t *testing.T) {
	g := newImpatientRig(t)
	for _, size := range []int{200, 20_000} {
		request := longRequest(g, size)
		c := g.dial()
		io.WriteString(c, request[:len(request)-1])
		a, err := readAnswer(bufio.NewReader(c), "POST")
		require.NoError(t, err)
		g.isError(a, 408, "request_timeout")
	}
	// On a connection that has answered before, fasthttp's states set the deadline, too.
	l := &listener{s: g.s, period: time.Second}
	c := &conn{Conn: &script{}, l: l}
	c.quick.idle, c.quick.until = true, 12345
	phase(c, fasthttp.StateActive)
	require.EqualValues(t, 12345, c.read.at.Load())
}

// TestQuickAnswersInPiecesWhileDraining: a request that comes in pieces while the node shuts down
// is answered.
func TestQuickAnswersInPiecesWhileDraining(t *testing.T) {
	g := newRig(t)
	g.ok(201, "PUT", "/v1/contexts/c", "")
	c := g.dial()
	request := longRequest(g, 20_000)
	eventually(t, func() bool { return stageOf(g.s, c) == quickWaiting })
	io.WriteString(c, request[:15_000])
	eventually(t, func() bool { return stageOf(g.s, c) != quickWaiting })
	ended := make(chan error, 1)
	go func() { ended <- g.s.Shutdown(t.Context()) }()
	eventually(t, g.s.draining.Load)
	io.WriteString(c, request[15_000:])
	a, err := readAnswer(bufio.NewReader(c), "POST")
	require.NoError(t, err)
	require.Equal(t, 201, a.status, a.body)
	require.True(t, a.closed)
	require.NoError(t, <-ended)
	require.ErrorIs(t, <-g.done, ErrServerClosed)
}
