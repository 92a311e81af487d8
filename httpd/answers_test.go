package httpd

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLargeAnswersAreBounded: while a client leaves a large answer unread, there is no room for
// another one.
func TestLargeAnswersAreBounded(t *testing.T) {
	g := newIdleRig(t, func(cfg *Config) {
		cfg.MaxBodyBytes, cfg.WriteTimeout, cfg.Memory.MessageLimit = 16<<20, time.Hour, 1<<30
	})
	require.EqualValues(t, 192<<20, g.s.room.Stats().Max, "it follows the memory")
	g.serveWithRoom(18 << 20)
	g.ok(201, "PUT", "/v1/contexts/c", "")
	g.ok(201, "POST", "/v1/contexts/c/messages", `{"message":`+textMessage(strings.Repeat("x", 12<<20))+`}`)
	// ask sends a request for 12 MiB and leaves the answer unread.
	ask := func() net.Conn {
		c := g.dial()
		require.NoError(t, c.SetDeadline(time.Time{}))
		// The kernel must not take all of it.
		require.NoError(t, c.(*net.TCPConn).SetReadBuffer(128<<10))
		_, err := io.WriteString(c, g.request("GET", "/v1/contexts/c/tail", ""))
		require.NoError(t, err)
		g.awaitRoomUse(12<<20, 13<<20)
		return c
	}
	slow := ask()
	defer slow.Close()
	for _, path := range []string{"/tail", "/messages", "/context"} {
		a := g.refused(503, "overloaded", "GET", "/v1/contexts/c"+path, "")
		require.Contains(t, a.header.Get("Retry-After"), "1")
	}
	frame, _ := appendRequest(nil, requestCtx("GET", "/v1/contexts/c/tail", ""))
	require.Contains(t, string(g.s.ServeForwarded(frame, nil, time.Time{})), `"overloaded"`)
	g.ok(200, "GET", "/v1/contexts/c", "")

	r, err := http.ReadResponse(bufio.NewReader(slow), nil)
	require.NoError(t, err)
	n, err := io.Copy(io.Discard, r.Body)
	require.NoError(t, err)
	require.Greater(t, n, int64(12<<20))
	g.awaitRoomUse(0, 0)
	g.ok(200, "GET", "/v1/contexts/c/tail", "")
	g.awaitRoomUse(0, 0)
	require.Contains(t, string(g.s.ServeForwarded(frame, nil, time.Time{})), `"seq":1`)
	g.awaitRoomUse(0, 0)

	// A client that goes away takes its answer with it.
	require.NoError(t, ask().Close())
	g.awaitRoomUse(0, 0)
}
