package tests_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// prompted returns the fields of a request with a system prompt before its messages.
func prompted(path, model, prompt string, said ...doc) doc {
	if path == messages {
		return doc{"model": model, "system": prompt, "messages": said}
	}
	return doc{"model": model, listField(path): append([]doc{system(prompt)}, said...)}
}

func (g *rig) send(path, id string, body doc) { g.OK("POST", path, body, "X-Fastpaca-Context", id) }

func TestChatsShareTheirPromptByDefault(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for _, c := range [][2]string{{messages, claude}, {chat, "anthropic/" + claude}, {chat, newGPT}, {responses, newGPT}} {
			bill := g.billCalls()
			for n := range 3 {
				id := fmt.Sprint(strings.ReplaceAll(c[0]+c[1], "/", "-"), n)
				g.send(c[0], id, prompted(c[0], c[1], longText, user(id+longText)))
				require.GreaterOrEqual(t, bill.Read, min(n, 1)*6000, c)
				g.send(c[0], id, prompted(c[0], c[1], longText, user("And then?")))
				require.GreaterOrEqual(t, bill.Read, 12_000, c)
				require.NotContains(t, g.OK("GET", contextPath(id)+"/messages", nil).Text, "cache_control")
			}
		}
	})
}

func TestRequestWithTheTimeAfterItsQuestionKeepsTheCache(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for id, path := range map[string]string{"messages": messages, "chat": chat} {
			bill := g.billCalls()
			var history []doc
			for n := range 5 {
				history = append(history, user(fmt.Sprint(n, longText)))
				g.send(path, id, prompted(path, claude, "Be brief.", append(history, user(fmt.Sprint("It is 10:0", n)))...))
				history = append(history, assistant(fmt.Sprintf("answer %d.", g.Count())))
				require.GreaterOrEqual(t, bill.Read, max(n-1, 0)*6000, "%s, turn %d", id, n)
			}
		}
	})
}

func TestPromptWithAClockGetsNoBreakpoints(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for id, path := range map[string]string{"messages": messages, "chat": chat} {
			for n, minute := range []int{1, 2, 3, 4, 4, 5, 5} {
				g.send(path, id, prompted(path, claude, fmt.Sprint("It is 10:0", minute), user("Hi")))
				require.Equal(t, n < 2 || n > 3, strings.Contains(g.body(), "cache_control"), "%s, turn %d", id, n)
			}
		}
	})
}

func TestPromptThatChangesWithEachQuestionGetsNoHour(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for n := range 8 {
			time.Sleep(5*time.Minute + time.Second)
			for range 2 {
				g.send(messages, "c", prompted(messages, claude, fmt.Sprint("It is 10:0", n), user("Hi")))
				require.Contains(t, g.body(), "cache_control")
				require.NotContains(t, g.body(), `"1h"`)
			}
		}
	})
}

func TestOnlyARealBreakpointIsTheCallers(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		body := prompted(chat, claude, "Be brief.", doc{"role": "user", "content": "Hi", "cache_control": nil})
		body["tools"] = []doc{{"type": "function", "function": doc{"name": "climate_control"}}, {"type": "function", "function": doc{"name": "set_breakpoint"}}}
		g.send(chat, "c", body)
		require.Contains(t, g.body(), `"ephemeral"`)
	})
}

func TestProxyThatFailsOnOurBreakpointsStillReplies(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.reject(500, "'list' object has no attribute 'strip'", containing(`"content":[`))
		for _, model := range []string{newGPT, claude} {
			for _, calls := range []int{2, 2, 1} {
				before := g.Count()
				g.send(chat, model, prompted(chat, model, "Be brief.", user("Hi")))
				require.LessOrEqual(t, g.Count()-before, calls, model)
			}
		}
	})
}

func TestOutageCostsOneGuessAndNoCache(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		request := prompted(chat, newGPT, "Be brief.", user("Hi"))
		calls := g.reject(500, "Internal error.", containing("Hi"))
		require.Equal(t, 500, g.Do("POST", chat, request, "X-Fastpaca-Context", "c").Status)
		require.Equal(t, 2, *calls)

		g.reject(500, "Internal error.", containing("prompt_cache_breakpoint")) // it passes before the guess
		g.send(chat, "c", request)
		g.Intercept(nil)
		g.send(chat, "c", request)
		require.Contains(t, g.body(), "prompt_cache_breakpoint")
	})
}

func TestSlowUserGetsTheHourUnlessTheRequestHasBreakpoints(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.billCalls()
		clients := []*markingClient{{id: "messages", path: messages}, {id: "chat", path: chat}, {id: "own", path: messages, fields: markedTool(ephemeral)}}
		for turn := range 7 {
			for _, c := range clients {
				c.model = claude
				require.Equal(t, 1, c.ask(g, "Go on."), c.id)
				require.Equal(t, turn == 6 && c.id != "own", strings.Contains(g.body(), `"1h"`), "%s, turn %d", c.id, turn)
			}
			time.Sleep(5*time.Minute + time.Second)
		}
		require.Contains(t, g.OK("GET", contextPath("chat")+"/context?format=anthropic&model="+claude, nil).Text, `"1h"`)
		require.Contains(t, g.OK("GET", contextPath("chat")+"/messages", nil).Text, `"cache":"1h"`)
	})
}

func TestRecordTellsOfTheCallersOwnHour(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for ttl, isHour := range map[string]bool{"5m": false, "1h": true} {
			mark := doc{"type": "ephemeral", "ttl": ttl}
			g.send(messages, ttl, doc{"model": claude, "messages": []doc{user("Hi")}, "cache_control": mark})
			stored := g.OK("GET", contextPath(ttl)+"/messages", nil).Text
			require.Equal(t, isHour, strings.Contains(stored, `"cache":"1h"`), ttl)
		}
	})
}

func TestPauseEndsWhenTheRequestArrives(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		run := []doc{user("Fix the parser.")}
		for i := range 12 {
			call := fmt.Sprint("call_", i)
			run = append(run,
				doc{"role": "assistant", "content": []doc{{"type": "tool_use", "id": call, "name": "look", "input": doc{}}}},
				doc{"role": "user", "content": []doc{{"type": "tool_result", "tool_use_id": call, "content": "Found."}}, "token_count": 7000})
		}
		for _, id := range []string{"early", "late", "unnamed"} {
			g.OK("POST", contextPath(id)+"/messages?create=true", doc{"messages": append(run, assistant("Done."))})
		}
		// A usage would calibrate the budget.
		reply := testnode.FailWith(200, `{"role":"assistant","content":[{"type":"text","text":"Noted."}],"stop_reason":"end_turn"}`)
		hasOldSteps := func(id string, thinks time.Duration) bool {
			g.Next(func(r *testnode.Reply) {
				time.Sleep(thinks)
				reply(r)
			})
			g.send(messages, id, doc{"model": claude, "messages": []doc{user("Go on.")}})
			require.Contains(t, g.body(), "Fix the parser.")
			return strings.Contains(g.body(), `"call_0"`)
		}

		// This reply ends after the five minutes, but its request came within them.
		time.Sleep(5*time.Minute - 5*time.Second)
		require.True(t, hasOldSteps("early", 10*time.Second))
		require.True(t, hasOldSteps("early", 0))

		require.False(t, hasOldSteps("late", time.Second))
		require.False(t, hasOldSteps("late", time.Second))
		g.OK("POST", contextPath("late")+"/fork", doc{"id": "fork"})
		require.False(t, hasOldSteps("fork", 0))
		require.Contains(t, g.OK("GET", contextPath("late")+"/context?format=openai&model=llama3.3", nil).Text, `"call_0"`)

		// Without a model, the format suggests the cache.
		g.OK("POST", contextPath("unnamed")+"/messages", doc{"message": user("Go on.")})
		for parameters, isCut := range map[string]bool{"format=anthropic": true, "format=anthropic&cache=false": false, "format=openai": false, "": false} {
			window := g.OK("GET", contextPath("unnamed")+"/context?"+parameters, nil).Text
			require.Equal(t, isCut, !strings.Contains(window, `"call_0"`), parameters)
		}
	})
}

func TestWindowsHaveTheBreakpointsOfTheirModel(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		said := []doc{system("Be brief."), user("Hi"), assistant("Hello."), user("Bye")}
		g.OK("POST", contextPath("new")+"/messages?create=true", doc{"messages": said})
		g.OK("POST", contextPath("claude")+"/messages?create=true", doc{"messages": said, "record": doc{"model": claude}})
		g.OK("POST", contextPath("gpt")+"/messages?create=true", doc{"messages": said, "record": doc{"model": newGPT}})
		marked := doc{"role": "user", "content": []doc{{"type": "text", "text": "Hi", "cache_control": ephemeral["cache_control"]}}}
		g.OK("POST", contextPath("own")+"/messages?create=true", doc{"messages": []doc{said[0], marked, said[2], said[3]}})
		cited := doc{"role": "assistant", "content": slices.Repeat([]doc{{"type": "text", "text": "A source says so."}}, 21)}
		g.OK("POST", contextPath("blocks")+"/messages?create=true", doc{"messages": []doc{said[0], said[1], cited, said[3]}})

		for query, want := range map[string][3]int{ // cache_control, cachePoint, prompt_cache_breakpoint
			"new?format=anthropic":                                     {2, 0, 0},
			"new?format=anthropic&cache=true":                          {3, 0, 0},
			"new?format=anthropic&cache=false":                         {},
			"own?format=anthropic":                                     {1, 0, 0},
			"blocks?format=anthropic":                                  {3, 0, 0},
			"new?format=bedrock":                                       {},
			"claude?format=bedrock":                                    {0, 2, 0},
			"claude?format=bedrock&model=meta.llama4":                  {},
			"new?format=bedrock&model=anthropic.claude-3-haiku-202403": {},
			"claude?format=openai":                                     {},
			"new?format=openai&model=anthropic/" + claude:              {2, 0, 0},
			"gpt?format=responses":                                     {},
			"new?format=responses&model=" + newGPT:                     {0, 0, 1},
			"new?format=openai&model=" + newGPT:                        {0, 0, 1},
			"new?format=openai&model=" + oldGPT:                        {},
			"new?format=openai-strict&model=" + newGPT:                 {},
			"new?format=gemini&model=" + claude:                        {},
			"new?model=" + claude:                                      {},
		} {
			id, parameters, _ := strings.Cut(query, "?")
			text := g.OK("GET", contextPath(id)+"/context?"+parameters, nil).Text
			got := [3]int{strings.Count(text, "cache_control"), strings.Count(text, "cachePoint"), strings.Count(text, "prompt_cache_breakpoint")}
			require.Equal(t, want, got, query)
		}
	})
}
