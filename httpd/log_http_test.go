package httpd

import (
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/testkit/logtest"
	"github.com/stretchr/testify/require"
)

// TestLogNeverQuotesClients: what fasthttp could not parse may be a key or a piece of a message.
func TestLogNeverQuotesClients(t *testing.T) {
	var sink logtest.Buffer
	log := ops.NewLogger(&sink, ops.LevelDebug)
	g := newRig(t, func(c *Config) { c.Logger = log })
	const post = "POST /v1/contexts/c/messages HTTP/1.1\r\nHost: x\r\n"
	for _, request := range []string{
		"GET /secret\r\n\r\n",
		"secret\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: x\r\nsecret\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: x\r\nsecret : x\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer secret\x01\r\n\r\n",
		post + "Content-Length: secret\r\n\r\n",
		post + "Transfer-Encoding: secret\r\n\r\n",
		post + "Transfer-Encoding: chunked\r\n\r\nsecret\r\n",
		post + "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\nsecret\r\n\r\n",
	} {
		g.isError(g.raw(request), 400, "invalid_request")
	}
	var lines []map[string]any
	// Log lines follow their answers.
	eventually(t, func() bool {
		lines = slices.DeleteFunc(sink.Lines(t), func(line map[string]any) bool { return line["type"] != "http" })
		return len(lines) >= 9
	})
	log.Close()
	require.NotContains(t, sink.String(), "secret")
	for _, line := range lines {
		require.Contains(t, line["msg"], "127.0.0.1", "it still says where the trouble came from")
	}
}

func TestOverloadWritesFewLines(t *testing.T) {
	var out logtest.Buffer
	counts := newOutcomeMetrics()
	log := newRequestLog(ops.NewLogger(&out, ops.LevelInfo), counts)
	for range 200 {
		log.ended(&ending{outcome: outcomeOverloaded}, &trace{})
	}
	log.ended(&ending{outcome: outcomeFailed, code: []byte("internal")}, &trace{})
	log.Close()
	require.Contains(t, out.String(), `"internal"`)
	require.Contains(t, out.String(), `"overloaded"`)
	require.Less(t, len(out.Lines(t)), 100)
	require.EqualValues(t, 200-strings.Count(out.String(), `"overloaded"`), counts.suppressed[outcomeOverloaded].Load())
}

// blockedSink accepts no write until it is closed, like a pipe that nobody reads.
type blockedSink chan struct{}

func (s blockedSink) Write(p []byte) (int, error) {
	<-s
	return len(p), nil
}

func TestBlockedLogBlocksNoRequest(t *testing.T) {
	sink := make(blockedSink)
	log := ops.NewLogger(sink, ops.LevelDebug)
	defer log.Close()
	audit := log.Audit()
	defer audit.Close()
	defer close(sink)
	g := newRig(t, func(c *Config) {
		c.Logger = log
		c.Audit = audit
		c.AuditLevel = AuditWrites
	})
	// Each append logs a line. The writer may have taken one full queue before it blocked.
	const queued = 2 * 1024
	for range queued + 10 {
		require.Equal(t, 201, g.do("POST", "/v1/contexts/c/messages?create=true", `{"message":{"role":"user","content":"hi"}}`).status)
	}
	require.Positive(t, log.Dropped())
}
