package gateway

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShutdownLetsRepliesFinish(t *testing.T) {
	g := newRig(t, 1, "FASTPACA_SHUTDOWN_TIMEOUT_MS=4000")
	_, resume := g.pause()
	_, quick := g.start(t.Context(), chat, "quick", "a")
	g.pause()
	_, endless := g.start(t.Context(), messages, "endless", "a")
	stopped := make(chan error)
	go func() { stopped <- g.server.Stop() }()
	g.eventually(func() bool { return g.do("POST", chat, "[]").status == 503 })
	resume()
	text, err := quick()
	require.NoError(t, err)
	require.Contains(t, text, "[DONE]")
	text, _ = endless()
	require.Contains(t, text, "event: error")
	require.NoError(t, <-stopped)
	require.NoError(t, g.server.Start(nil))
	g.hasHistory("quick", "a", "Half and the rest")
	g.hasHistory("endless")
}

func TestCluster(t *testing.T) {
	g := newRig(t, 3)
	var all sync.WaitGroup
	for i := range 9 {
		all.Go(func() {
			if res := g.on(g.server.URLs[i%3]).try(chat, "shared", streamed, fmt.Sprint("q", i)); !strings.Contains(res.text, "[DONE]") {
				t.Errorf("turn %d: %d %s", i, res.status, res.text)
			}
		})
	}
	all.Wait()
	history := g.history("shared")
	require.Len(t, history, 18)
	require.Equal(t, history[:17], g.last().texts(), "turns on different nodes wait for each other")

	// The contexts are spread over the shards, so the node that is killed leads some of them, and
	// is the gateway of a third.
	const contexts = 24
	var resumes []func()
	var rests []func() (string, error)
	for i := range contexts {
		node, id := g.on(g.server.URLs[i%3]), fmt.Sprint("chat-", i)
		node.turn(protocols[i/3%3], id, nil, "a")
		_, resume := g.pause()
		_, rest := node.start(t.Context(), protocols[i/3%3], id, "b")
		resumes, rests = append(resumes, resume), append(rests, rest)
	}
	g.server.Kill(2)
	for _, resume := range resumes {
		resume()
	}
	for i, rest := range rests {
		path, id := protocols[i/3%3], fmt.Sprint("chat-", i)
		text, err := rest()
		if i%3 != 2 {
			require.NoError(t, err)
			require.Contains(t, text, finalEvents[path])
			g.hasHistory(id, "a", "re: a", "b", "Half and the rest")
			continue
		}
		require.Error(t, err, "the client sees that the stream is incomplete")
		g.eventually(func() bool {
			return g.do("POST", path, request(path, nil, "b"), "X-Fastpaca-Context", id, "X-Stainless-Retry-Count", "1").status == 200
		})
		g.hasHistory(id, "a", "re: a", "b", "re: b")
	}
}

func TestWithoutUpstream(t *testing.T) {
	g := newRig(t, 1, "FASTPACA_OPENAI_BASE_URL=", "FASTPACA_OPENAI_API_KEY=")
	res := g.try(chat, "x", nil, "a")
	require.Equal(t, 404, res.status)
	require.Contains(t, res.text, "FASTPACA_OPENAI_BASE_URL")
	g.turn(messages, "x", nil, "a")
}
