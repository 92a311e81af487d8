package node

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGatewayOutlivesTheLimitOfEveryModel(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		for _, limit := range []int{4000, 32_000, 200_000} {
			g.each(fmt.Sprint("limit-", limit), func(g *gatewayRig, path, id string) {
				// The names differ by protocol, so that none profits from what another has learned.
				model, smaller := fmt.Sprint(limit, " ", id), fmt.Sprint(min(limit/2, 64_000), " ", id)
				for i := range 200 {
					name := model
					if 150 <= i && i < 180 {
						name = smaller
					}
					question := fmt.Sprint("question ", i, filler(max(limit/280, 60)+limit/100*min(32_000/limit, 1)))
					g.ask(path, id, "auto", object{"model": name, "stream": i%2 == 0}, question)
					require.Contains(g.t, g.body(), fmt.Sprint("question ", max(i-3, 0), " "), "the recent turns are kept")
				}
				require.Len(g.t, g.logged(id, ""), 400)
				g.mu.Lock()
				defer g.mu.Unlock()
				require.LessOrEqual(g.t, g.rejected[path+model], 3)
				most := 3
				if path == responsesPath {
					most = 5 // its errors state no limit, so it takes cuts of 30% from the whole budget
				}
				require.LessOrEqual(g.t, g.rejected[path+smaller], most)
				require.Positive(g.t, g.rejected[path+smaller])
			})
		}
	})
}

func TestGatewayBudget(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		g.each("defaults", func(g *gatewayRig, path, id string) {
			g.talk(path, id, "auto", object{"model": "claude-x"}, nil, "CONTRACT"+filler(12_000), "And section 2?")
			require.Len(g.t, g.read(), 3)
			info := g.ok("GET", "/v1/contexts/"+id, nil).fields
			require.Equal(g.t, "100000 budget anthropic",
				fmt.Sprint(info.Number("token_budget"), " ", info.Object("policy").Text("strategy"), " ", info.Text("token_estimator")))
			require.EqualValues(g.t, 8000, g.ok("PUT", "/v1/contexts/other-"+id, nil).fields.Number("token_budget"))
		})
		g.each("too-large", func(g *gatewayRig, path, id string) {
			model := object{"model": "1000 " + id}
			g.ask(path, id, "auto", model, "first")
			res := g.do("POST", path, conversation(path, model, filler(2000)), "X-Fastpaca-Context", id)
			require.Equal(g.t, 400, res.status)
			require.Regexp(g.t, "context.length|too long", res.text, "the provider's own error")
			g.ask(path, id, "auto", model, "second")
			require.Len(g.t, g.read(), 3)
		})
		g.each("recorded", func(g *gatewayRig, path, id string) {
			var history []string
			for i := range 12 {
				history = g.talk(path, id, "record", object{"model": "2000 " + id}, history, fmt.Sprint(i, filler(300)))
				require.Equal(g.t, i < 5, len(g.read()) == 2*i+1, "turn %d", i)
			}
			require.Equal(g.t, history, g.logged(id, ""))
		})
		g.each("tools", func(g *gatewayRig, path, id string) {
			for i := range 6 {
				more := object{}
				if i >= 2 {
					more["tools"] = []object{{"description": filler(37_000)}}
				}
				g.ask(path, id, "auto", more, fmt.Sprint(i, filler(100)))
				require.Len(g.t, g.read(), 2*i+1)
			}
		})
		g.each("counted", func(g *gatewayRig, path, id string) {
			g.ok("PUT", "/v1/contexts/"+id, object{"token_budget": 2000, "policy": object{"strategy": "budget"}})
			var res gatewayResponse
			for i := range 15 {
				_, res = g.ask(path, id, "auto", nil, fmt.Sprint(i, filler(300)))
			}
			require.Equal(g.t, strconv.Itoa(29-len(g.read())), res.header.Get("X-Fastpaca-Truncated"))
			if path == responsesPath {
				g.ask(path, id, "auto", object{"truncation": "disabled"}, "all")
				require.Len(g.t, g.read(), 31)
				whole := conversation(path, object{"truncation": "disabled", "model": "3000"}, "all")
				require.Contains(g.t, g.do("POST", path, whole, "X-Fastpaca-Context", id).text, "context_length_exceeded")
			}
		})
		g.each("recall", func(g *gatewayRig, path, id string) {
			g.ok("PUT", "/v1/contexts/"+id, object{"token_budget": 1000, "policy": object{"strategy": "budget"}})
			g.ask(path, id, "auto", nil, "My locker code is TULIP.")
			for range 8 {
				g.ask(path, id, "auto", nil, filler(200))
			}
			require.NotContains(g.t, g.body(), "TULIP")
			body := conversation(path, object{"system": "Be brief.", "instructions": "Be brief."}, "What is my locker code?")
			g.ok("POST", path, body, "X-Fastpaca-Context", id, "X-Fastpaca-Window", "recall_tokens=200")
			require.Regexp(g.t, "TULIP.*What is my locker code", g.body())
			require.Equal(g.t, 400, g.do("POST", path, body, "X-Fastpaca-Context", id, "X-Fastpaca-Window", "recall_tokens=x").status)
		})

		// The error states no limit, but the list of models does.
		g.intercept(func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
			if r.URL.Path == "/v1/models" {
				fmt.Fprint(w, `{"data":[{"id":"other","max_model_len":99},{"id":"3000 listed","max_model_len":3000}]}`)
			}
			return r.URL.Path == "/v1/models"
		})
		for range 12 {
			g.ask(responsesPath, "listed", "auto", object{"model": "3000 listed", "max_output_tokens": 1000}, filler(400))
		}
		require.LessOrEqual(t, strings.Count(g.body(), " word")*11/10, 2000, "room for the reply")
		g.ask(responsesPath, "later", "auto", object{"model": "3000 listed"}, "Hello")
		require.EqualValues(t, 3000, g.ok("GET", "/v1/contexts/later", nil).fields.Number("token_budget"))
	})
}
