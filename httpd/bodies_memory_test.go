package httpd

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/gateway"
	"github.com/fastpaca/context-store/internal/quota"
)

func TestModelBodyLimit(t *testing.T) {
	// In MiB.
	for _, c := range []struct{ memory, maxBody, want, turn, room int }{
		{0, 8, 64, 64, 768}, {1024, 8, 64, 64, 115}, {512, 8, 44, 32, 57}, {256, 8, 22, 16, 32}, {256, 1, 8, 8, 28}, {256, 16, 128, 128, 96},
	} {
		s := Server{cfg: Config{ModelBodyBytes: c.maxBody * ModelBodyFactor << 20, Memory: quota.Plan{Total: int64(c.memory) << 20}}}
		require.Equal(t, c.want<<20, s.modelBodyLimit(), "%+v", c)
		require.Equal(t, c.turn<<20, s.turnLimit(), "%+v", c)
		require.EqualValues(t, c.room, s.roomSize()>>20, "%+v", c)
	}
}

func TestModelBodyThatCannotFitIsRejected(t *testing.T) {
	provider, withGateway := newThinker(t)
	g := newRig(t, withGateway, func(c *Config) { c.Memory.Total = 4 << 20 }).serve()
	rejected := g.do("POST", chatPathOf("chat"), chatBody("fast", false, photo(256<<10)))
	require.Equal(t, 413, rejected.status)
	require.Contains(t, rejected.body, "too little memory")
	require.Zero(t, provider.calls.Load())

	accepted := g.do("POST", chatPathOf("chat"), chatBody("fast", false, photo(250<<10)))
	require.Equal(t, 200, accepted.status)
}

func TestSmallNodeAcceptsResentHistory(t *testing.T) {
	const reply = `{"role":"assistant","content":"Noted."}`
	var calls atomic.Int64
	withGateway := withProvider(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, `{"choices":[{"message":`+reply+`,"finish_reason":"stop"}]}`)
	}), &gateway.Metrics{})
	g := newRig(t, withGateway, func(c *Config) { c.Memory.Total = 4 << 20 }).serve()
	var history []string
	for range 5 { // beyond the limit of new messages
		history = append(history, photo(60<<10))
		got := g.do("POST", chatPathOf("chat"), chatBody("fast", false, strings.Join(history, ",")))
		require.Equal(t, 200, got.status, got.body)
		history = append(history, reply)
	}
	resent := strings.Join(history, ",") + ","

	allNew := g.do("POST", chatPathOf("other"), chatBody("fast", false, resent+shortQuestion))
	require.Equal(t, 413, allNew.status)
	require.Contains(t, allNew.body, "bytes of new messages")

	tooLarge := g.do("POST", chatPathOf("chat"), chatBody("fast", false, resent+photo(100<<10)))
	require.Equal(t, 413, tooLarge.status)
	require.Contains(t, tooLarge.body, "too little memory for a body")
	require.EqualValues(t, 5, calls.Load())
}
