package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGatewayTakesTheStreamSlotFirst(t *testing.T) {
	withGateway(t, map[string]string{"FASTPACA_STREAM_MAX_CONNECTIONS": "1"}, func(g *gatewayRig) {
		stream := object{"stream": true, "model": "10"}
		for range 2 { // a call that fails gives its slot back
			require.Equal(t, 400, g.do("POST", chatPath, conversation(chatPath, stream, filler(100))).status)
		}
		g.ok("PUT", "/v1/contexts/tab", nil)
		tab, err := http.Get(g.url + "/v1/contexts/tab/events")
		require.NoError(t, err)
		defer tab.Body.Close()
		require.Equal(t, 200, tab.StatusCode)
		require.Equal(t, 429, g.do("POST", chatPath, conversation(chatPath, stream, "a"), "X-Fastpaca-Context", "c").status)
		_, calls := g.sent()
		require.Equal(t, 2, calls)
	})
}

// TestGatewayCountsTheWindowsThatWaitForAModel has a quota of 32 MiB, and a window of 18.
func TestGatewayCountsTheWindowsThatWaitForAModel(t *testing.T) {
	withGateway(t, map[string]string{"FASTPACA_MEMORY_LIMIT_BYTES": fmt.Sprint(512 << 20)}, func(g *gatewayRig) {
		g.ok("PUT", "/v1/contexts/c", object{"token_budget": 100_000})
		scan := object{"role": "user", "content": []object{imagePart(chatPath, "data:image/png;base64,"+strings.Repeat("A", 6<<20))}}
		for range 3 {
			g.ok("POST", "/v1/contexts/c/messages", object{"message": scan})
		}
		question := conversation(responsesPath, object{"conversation": "c", "store": false}, "And?")
		var second gatewayResponse
		done := make(chan struct{})
		g.intercept(func(http.ResponseWriter, *http.Request, []byte) bool {
			defer close(done)
			g.intercept(nil)
			second = g.do("POST", responsesPath, question)
			return false
		})
		g.ok("POST", responsesPath, question)
		<-done
		require.Equal(t, "503 overloaded", fmt.Sprint(second.status, " ", second.fields.Object("error").Text("code")))
		g.ok("POST", responsesPath, question)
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
