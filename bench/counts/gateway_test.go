//go:build !race

package counts

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// maxGatewayBytes is what a gateway turn at 32,000 tokens may allocate. It includes the client, the provider and a
// disk in memory.
const maxGatewayBytes = 140_000

// quietProvider replies to each call with the same text. Unlike that of testnode, it keeps nothing of a request.
func quietProvider(t *testing.T, network *memnet.Network, text string, largest *int64) (url string) {
	ln, err := network.ListenAnywhere()
	require.NoError(t, err)
	reply := fmt.Appendf(nil, `{"id":"c","object":"chat.completion","model":"gpt-4o",`+
		`"choices":[{"index":0,"message":{"role":"assistant","content":%q},"finish_reason":"stop"}]}`, text)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := io.Copy(io.Discard, r.Body)
		*largest = max(*largest, size)
		w.Header().Set("Content-Type", "application/json")
		w.Write(reply)
	})}
	go server.Serve(ln)
	t.Cleanup(func() { server.Close() })
	return "http://" + ln.Addr().String() + "/v1"
}

// TestGatewayTurnAllocatesLittle continues an agent's chat that is far past its budget.
func TestGatewayTurnAllocatesLittle(t *testing.T) {
	if testing.Short() {
		t.Skip("counts are gated at full size")
	}
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		rng := rand.New(rand.NewPCG(1, 2))
		var largest int64
		provider := quietProvider(t, network, words(rng, 1000), &largest)
		c := testnode.New(t, network, 1, map[string]string{"FASTPACA_OPENAI_BASE_URL": provider})
		c.Rig.OK("PUT", testnode.ContextPath("agent"), `{"token_budget":32000}`)
		for i := range warmTurns {
			c.Rig.OK("POST", testnode.ContextPath("agent")+"/messages", string(exchange(rng, i)))
		}

		client := &fasthttp.HostClient{
			Addr: strings.TrimPrefix(c.URLs[0], "http://"),
			Dial: func(addr string) (net.Conn, error) { return network.Dial(t.Context(), addr) },
		}
		defer client.CloseIdleConnections()
		var request fasthttp.Request
		var response fasthttp.Response
		request.SetRequestURI(c.URLs[0] + testnode.Chat)
		request.Header.SetMethod("POST")
		request.Header.SetContentType("application/json")
		request.Header.Set("Authorization", "Bearer "+testnode.AdminKey)
		request.Header.Set("X-Fastpaca-Context", "agent")
		var questions [][]byte
		for range warmTurns + countedTurns {
			questions = append(questions, fmt.Appendf(nil, `{"model":"gpt-4o","messages":[{"role":"user","content":%q}]}`, words(rng, 200)))
		}

		var before, after runtime.MemStats
		for i, question := range questions {
			if i == warmTurns {
				runtime.ReadMemStats(&before)
			}
			request.SetBodyRaw(question)
			require.NoError(t, client.Do(&request, &response))
			require.Equal(t, http.StatusOK, response.StatusCode())
		}
		runtime.ReadMemStats(&after)
		require.Greater(t, largest, int64(60_000), "the windows were full")
		perTurn := (after.TotalAlloc - before.TotalAlloc) / countedTurns
		t.Logf("%d bytes a turn", perTurn)
		require.LessOrEqual(t, perTurn, uint64(maxGatewayBytes))
	})
}
