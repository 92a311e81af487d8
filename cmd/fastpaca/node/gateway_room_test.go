package node

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestModelStreamsAreCountedApartFromLiveViews(t *testing.T) {
	env := map[string]string{
		"FASTPACA_STREAM_MAX_CONNECTIONS": "1", "FASTPACA_API_KEY": "key-0123456789abcdef", "FASTPACA_KEY_LIMITS": "streams=1",
	}
	withGateway(t, env, func(g *gatewayRig) {
		stream := object{"stream": true, "model": "10"}
		for range 2 { // a call that fails gives its slot back
			require.Equal(t, 400, g.do("POST", chatPath, conversation(chatPath, stream, filler(100))).status)
		}
		g.ok("PUT", "/v1/contexts/tab", nil)
		follow, err := http.NewRequest("GET", g.url+"/v1/contexts/tab/events", nil)
		require.NoError(t, err)
		follow.Header.Set("Authorization", "Bearer "+g.key)
		tab, err := http.DefaultClient.Do(follow)
		require.NoError(t, err)
		defer tab.Body.Close()
		require.Equal(t, 200, tab.StatusCode)

		second := make(chan int, 1)
		g.intercept(func(http.ResponseWriter, *http.Request, []byte) bool {
			g.intercept(nil)
			second <- g.do("POST", chatPath, conversation(chatPath, stream, "a")).status
			return false
		})
		g.ok("POST", chatPath, conversation(chatPath, stream, "a"))
		require.Equal(t, 429, <-second)
		_, calls := g.sent()
		require.Equal(t, 3, calls, "the caller's own limit applies before the provider is called")
	})
}

func TestSummarizerStartsFromTheRoomOfATurn(t *testing.T) {
	env := map[string]string{"FASTPACA_SUMMARY_MODEL": "m", "FASTPACA_SUMMARY_PROVIDER": "openai", "FASTPACA_DEFAULT_POLICY": "summarize"}
	withGateway(t, env, func(g *gatewayRig) {
		for i := range 5 {
			res := g.ok("POST", chatPath, conversation(chatPath, nil, fmt.Sprint(i, filler(300))),
				"X-Fastpaca-Context", "c", "X-Fastpaca-Window", "budget_tokens=2000")
			require.Empty(t, res.header.Get("X-Fastpaca-Truncated"))
		}
		require.Eventually(t, func() bool {
			texts := textsOf(g.ok("GET", "/v1/contexts/c/context", nil).fields.Get("messages"))
			return len(texts) < 10
		}, patience, patience/1000)
		require.Contains(t, g.ok("GET", "/v1/contexts/c/context", nil).text, "Summary of the earlier conversation")
	})
}

// With this header, Go's transport repeats a request on a broken connection, as it does after GOAWAY.
func TestWindowThatWasFreedIsBuiltAgainForAResend(t *testing.T) {
	withGateway(t, map[string]string{"FASTPACA_OPENAI_HEADERS": `{"Idempotency-Key":"k"}`}, func(g *gatewayRig) {
		// It does so only on a connection that it has reused, and under load it does not keep every one.
		var connections sync.Map
		var broken atomic.Bool
		g.intercept(func(_ http.ResponseWriter, r *http.Request, _ []byte) bool {
			_, reused := connections.LoadOrStore(r.RemoteAddr, true)
			if r.Method != http.MethodPost || !reused || broken.Load() {
				return false
			}
			broken.Store(true)
			panic(http.ErrAbortHandler)
		})
		var history []string
		for turn := 0; !broken.Load(); turn++ {
			require.Less(t, turn, 20, "no connection was reused")
			question := fmt.Sprint("q", turn)
			reply, _ := g.ask(chatPath, "c", "append", nil, question)
			history = append(history, question)
			require.Equal(t, history, g.read())
			history = append(history, reply)
		}
		require.Equal(t, history, g.logged("c", ""))
	})
}
