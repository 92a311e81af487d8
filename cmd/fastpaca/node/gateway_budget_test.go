package node

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/suite"
)

func TestGatewayOutlivesTheLimitOfEveryModel(t *testing.T) {
	suite.Sequential(t)
	suite.Sweep(t)
	withGateway(t, nil, func(g *gatewayRig) {
		// Each conversation outgrows the limit or the budget, and has 30 turns with another model.
		for _, c := range []struct {
			model, other string
			words        int
		}{
			{"4000", "2000", 100}, {"32000", "4000", 400}, {"200000", "32000", 750}, {"4000 silent", "2500 silent", 100},
			{"32000 silent", "4000 silent", 400},
		} {
			g.each("limit-"+strings.ReplaceAll(c.model, " ", "-"), func(g *gatewayRig, path, id string) {
				// The names differ by protocol, so that none profits from what another has learned.
				model, other := c.model+" "+id, c.other+" "+id
				for i := range 200 {
					name := model
					if 150 <= i && i < 180 {
						name = other
					}
					g.ask(path, id, "auto", object{"model": name, "stream": i%2 == 0}, fmt.Sprint("question ", i, filler(c.words)))
					recent := fmt.Sprint("question ", max(i-3, 0), " ")
					require.True(g.t, strings.Contains(g.body(), recent), "turn %d lacks the recent ones", i)
				}
				require.Len(g.t, g.logged(id, ""), 400)
				g.mu.Lock()
				defer g.mu.Unlock()
				require.LessOrEqual(g.t, g.rejected[path+model], 3)
				require.LessOrEqual(g.t, g.rejected[path+other], 3)
				require.Positive(g.t, g.rejected[path+other])
			})
		}
	})
}

// toolStep returns a call and its result in the protocol of path.
func toolStep(path, id, result string) (call, output object) {
	switch path {
	case chatPath:
		calls := []object{{"id": id, "type": "function", "function": object{"name": "read", "arguments": "{}"}}}
		return object{"role": "assistant", "tool_calls": calls}, object{"role": "tool", "tool_call_id": id, "content": result}
	case messagesPath:
		return object{"role": "assistant", "content": []object{{"type": "tool_use", "id": id, "name": "read", "input": object{}}}},
			object{"role": "user", "content": []object{{"type": "tool_result", "tool_use_id": id, "content": result}}}
	}
	return object{"type": "function_call", "call_id": id, "name": "read", "arguments": "{}"},
		object{"type": "function_call_output", "call_id": id, "output": result}
}

func TestGatewayShortensAResultThatIsLargerThanTheModel(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, nil, func(g *gatewayRig) {
		for _, mode := range []string{"append", "record"} {
			g.each(mode, func(g *gatewayRig, path, id string) {
				model := "2000 " + id
				for i := range 5 {
					id, result := fmt.Sprint(id, i), "HEAD"+filler(5000)+" TAIL"
					call, output := toolStep(path, "c1", result)
					g.ok("PUT", "/v1/contexts/"+id, object{"token_budget": 100_000, "policy": object{"strategy": "budget"}})
					body := object{"model": model, listField(path): []object{{"role": "user", "content": "TASK"}, call, output}}
					g.ok("POST", path, body, "X-Fastpaca-Context", id, "X-Fastpaca-History", mode)
					// A position in the client's own history is no seq.
					note := map[string]string{"append": `tokens omitted from seq 3 \.`, "record": `tokens omitted \.`}[mode]
					require.Regexp(g.t, "TASK.*HEAD.*"+note+".*TAIL", g.body())
					window := g.ok("GET", "/v1/contexts/"+id+"/context?format=openai", nil)
					require.True(g.t, strings.Contains(window.text, result), "the context keeps its policy, and the whole result")
				}
				g.mu.Lock()
				defer g.mu.Unlock()
				require.Equal(g.t, 5, g.rejected[path+model], "one for each conversation")
			})
		}
	})
}

// TestGatewayKeepsTheContract: the model gets the system prompt beside a result that it has to
// shorten, and a paste together with the question about it.
func TestGatewayKeepsTheContract(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, nil, func(g *gatewayRig) {
		store := func(id string, budget int, messages ...object) {
			g.ok("PUT", "/v1/contexts/"+id, object{"token_budget": budget, "policy": "budget"})
			g.ok("POST", "/v1/contexts/"+id+"/messages", object{"messages": messages})
		}
		rules := object{"role": "system", "content": "RULES" + filler(600)}
		store("result", 100_000, rules)
		call, output := toolStep(chatPath, "c1", "HEAD"+filler(5000)+" TAIL")
		body := object{"model": "2000 result", "messages": []object{{"role": "user", "content": "TASK"}, call, output}}
		g.ok("POST", chatPath, body, "X-Fastpaca-Context", "result", "X-Fastpaca-History", "append")
		require.Regexp(t, `RULES.*TASK.*HEAD.*tokens omitted from seq 4 .*TAIL`, g.body())

		for turns := range 12 {
			id, history := fmt.Sprint("paste", turns), []object{rules}
			for range 20 + turns {
				history = append(history, object{"role": "user", "content": filler(100)}, object{"role": "assistant", "content": filler(100)})
			}
			store(id, 8000, history...)
			// The provider counts a tenth more than we do, so this is 88% of the budget.
			g.ok("POST", chatPath, conversation(chatPath, nil, "PASTE"+filler(6400)), "X-Fastpaca-Context", id)
			res := g.ok("POST", chatPath, conversation(chatPath, nil, "QUESTION"), "X-Fastpaca-Context", id)
			require.Regexp(t, `RULES.*PASTE.*QUESTION`, g.body())
			require.NotEmpty(t, res.header.Get("X-Fastpaca-Truncated"))
		}
	})
}

func TestGatewayBudget(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, nil, func(g *gatewayRig) {
		g.each("defaults", func(g *gatewayRig, path, id string) {
			g.talk(path, id, "auto", object{"model": "claude-x"}, nil, "CONTRACT"+filler(12_000), "And section 2?")
			require.Len(g.t, g.read(), 3)
			info := g.ok("GET", "/v1/contexts/"+id, nil).fields
			require.Equal(g.t, "100000 budget anthropic:claude-x",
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
		g.each("much-smaller", func(g *gatewayRig, path, id string) {
			for range 30 {
				g.ask(path, id, "auto", nil, filler(1500))
			}
			g.ask(path, id, "auto", object{"model": "1000 silent " + id}, "Only cuts of 30% find this limit.")
		})
		g.each("hidden-size", func(g *gatewayRig, path, id string) {
			model := object{"model": "m " + id}
			for range 6 {
				g.ask(path, id, "auto", model, filler(500))
			}
			// No cut helps, since the provider counts a document that the request only
			// names.
			g.intercept(func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
				http.Error(w, `{"error":{"code":"context_length_exceeded"}}`, http.StatusBadRequest)
				return true
			})
			require.Equal(g.t, 400, g.do("POST", path, conversation(path, model, "Read this file."), "X-Fastpaca-Context", id).status)
			g.intercept(nil)
			g.ask(path, id, "auto", model, "Never mind.")
			require.Len(g.t, g.read(), 13)
		})
		g.each("trimmed", func(g *gatewayRig, path, id string) {
			g.ok("PUT", "/v1/contexts/"+id, object{"token_budget": 2000, "policy": object{"strategy": "budget"}})
			var previous []object
			for i := range 8 {
				call, output := toolStep(path, fmt.Sprint("c", i), fmt.Sprint("RESULT", i, filler(700)))
				exchange := []object{{"role": "user", "content": fmt.Sprint("q", i, filler(100))}, call, output}
				body := object{"model": "m", listField(path): slices.Concat(previous, exchange)}
				g.ok("POST", path, body, "X-Fastpaca-Context", id)
				read, calls := g.sent()
				require.Contains(g.t, read, fmt.Sprint("RESULT", max(i-1, 0)), "the request fits, so the model reads all of it")
				previous = append(exchange, object{"role": "assistant", "content": fmt.Sprintf("answer %d.", calls)})
			}
			require.Len(g.t, g.logged(id, ""), 32)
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
		g.each("above-default", func(g *gatewayRig, path, id string) {
			more := object{"tools": []object{{"description": filler(110_000)}}}
			for i := range 2 {
				g.ask(path, id, "auto", more, "a")
				require.Len(g.t, g.read(), 2*i+1)
			}
			g.ok("PUT", "/v1/contexts/"+id, object{"token_budget": 90_000})
			require.Equal(g.t, 422, g.do("POST", path, conversation(path, more, "b"), "X-Fastpaca-Context", id).status)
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
				require.Contains(g.t, g.do("POST", path, whole, "X-Fastpaca-Context", id).text, "maximum context length")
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
		g.metadata.Store("/v1/models", `{"data":[{"id":"other","max_model_len":99},{"id":"3000 silent","max_model_len":3000}]}`)
		for range 12 {
			g.ask(responsesPath, "listed", "auto", object{"model": "3000 silent", "max_output_tokens": 1000}, filler(400))
		}
		require.LessOrEqual(t, strings.Count(g.body(), " word")*11/10, 2000, "room for the reply")
		g.ask(responsesPath, "later", "auto", object{"model": "3000 silent"}, "Hello")
		require.EqualValues(t, 100_000, g.ok("GET", "/v1/contexts/later", nil).fields.Number("token_budget"))
	})
}
