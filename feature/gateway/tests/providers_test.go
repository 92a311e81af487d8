package tests_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestExtrasGoBeforeWords(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		// thoughtful returns a tool step with reasoning, and with the rejected field beside that.
		thoughtful := func(path, id, thought string) []doc {
			step := testnode.ToolStep(path, id, "Wait.", "17")
			switch path {
			case chat:
				step[0] = testnode.With(step[0], doc{"reasoning_content": thought})
				step[0]["tool_calls"].([]doc)[0][rejectedField] = 1
			case messages:
				thinking := doc{"type": "thinking", "thinking": thought, "signature": "s", rejectedField: 1}
				step[0]["content"] = slices.Insert(step[0]["content"].([]doc), 0, thinking)
			default:
				step[0] = doc{"type": "reasoning", "id": "rs_" + id, "summary": []doc{}, "encrypted_content": thought, rejectedField: 1}
				step[1]["id"] = "fc_" + id
			}
			return step
		}
		g.each("loop", func(g *rig, path, id string) {
			send := func(said ...doc) {
				g.OK("POST", path, doc{listField(path): said}, "X-Fastpaca-Context", id, "X-Fastpaca-History", "append")
			}
			send(append([]doc{user("FIRST")}, thoughtful(path, "c1", "OLD")...)...)
			rejected := g.reject(400, "no", containing(rejectedField))
			send(append([]doc{user("TASK")}, thoughtful(path, "c2", "RUNNING")...)...)
			require.Regexp(t, "FIRST.*c1.*TASK.*RUNNING", g.body())
			require.NotContains(t, g.body(), "OLD")
			require.Equal(t, 2, *rejected)

			rejected = g.reject(400, "no", containing("RUNNING"))
			send(thoughtful(path, "c3", "RUNNING")...)
			before := *rejected
			send(thoughtful(path, "c4", "RUNNING")...)
			require.Regexp(t, "FIRST.*c1.*TASK.*c2.*c3.*c4", g.body())
			require.Equal(t, before, *rejected, "the record has the lesson")
		})

		// The client's own history has the reasoning, but not the field.
		reply := doc{"role": "assistant", "content": "A", "reasoning_content": "KEPT"}
		g.Next(testnode.FailWith(200, testnode.JSON(doc{"choices": []doc{{"message": testnode.With(reply, doc{rejectedField: 1})}}})))
		g.turn(chat, "own", nil, "a")
		rejected := g.reject(400, "no", containing(rejectedField))
		g.turn(chat, "own", doc{"messages": []doc{user("a"), reply, user("b")}})
		require.Contains(t, g.body(), "KEPT")
		g.turn(chat, "own", doc{"model": "another"}, "c")
		require.Equal(t, 4, *rejected, "each model learns for itself")

		for path, needed := range map[string][]doc{
			messages:  {{"role": "assistant", "content": []doc{{"type": "compaction", "content": "NEEDED"}}}},
			responses: {{"type": "compaction", "encrypted_content": "NEEDED"}, {"type": "additional_tools", "role": "developer", "tools": []doc{{"name": "NEEDED"}}}},
		} {
			said := slices.Concat([]doc{user("a")}, needed, []doc{user("b")}, thoughtful(path, "c1", "OLD"), []doc{assistant("B"), user("c")})
			g.turn(path, listField(path), doc{listField(path): said})
			require.Equal(t, len(needed), strings.Count(g.body(), "NEEDED"), g.body())
			require.NotContains(t, g.body(), "OLD")
		}
	})
}

func TestModelReadsWhatTheClientHasSent(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.each("structured", func(g *rig, path, id string) {
			call := testnode.Message{Role: "assistant", Calls: []testnode.ToolCall{{ID: "c1", Name: "answer", Arguments: `{"city":"Tartu"}`}}}
			g.Next(func(r *testnode.Reply) { r.Send(call, nil) })
			g.turn(path, id, nil, "a")
			history := []string{"a", "answer: Tartu"}
			for _, question := range []string{"b", "c"} {
				history = g.talk(path, id, "auto", nil, history, question)
				require.Equal(t, history[:len(history)-1], g.read())
			}
		})
		g.each("joined", func(g *rig, path, id string) {
			said := slices.Concat([]doc{user("a")}, testnode.ToolStep(path, "c1", "Wait.", "RESULT"), []doc{assistant("Done.")})
			g.OK("POST", contextPath(id)+"/messages?create=true", doc{"messages": said})
			g.turn(path, id, nil, "a", "Wait.\n\nDone.", "b")
			require.Contains(t, g.body(), "RESULT")
			g.turn(path, id, nil, "a", "Corrected.", "b")
			require.Equal(t, []string{"a", "Corrected.", "b"}, g.read())
		})
		g.each("only-empty-replies", func(g *rig, path, id string) {
			g.Next(func(r *testnode.Reply) { r.Say("") })
			g.turn(path, id, nil, "question-0001")
			g.turn(path, id, nil, "question-0001", "", "question-0002")
			g.turn(path, id, nil, "question-0001", "", "question-0003")
			require.Equal(t, []string{"question-0001", "question-0003"}, testnode.MarksIn(g.body()))
		})
		g.each("inserted-prompt", func(g *rig, path, id string) {
			history := g.talk(path, id, "auto", nil, nil, "a")
			g.turn(path, id, doc{listField(path): []doc{user("a"), system("NOTE"), assistant(history[1]), user("b")}})
			require.Contains(t, g.body(), "NOTE")
		})

		first, _ := g.respond("", "a")
		compacted := g.OK("POST", responses, doc{"previous_response_id": first, "input": []doc{{"type": "compaction_trigger"}}})
		require.Regexp(t, `answer.*\{"type":"compaction_trigger"\}\]`, g.body())
		g.respond(compacted.Body()["id"].(string), "b")
		require.NotContains(t, g.body(), "compaction_trigger")
		for _, route := range []string{"/compact", "/input_tokens"} {
			require.Contains(t, g.Do("POST", responses+route, doc{"previous_response_id": first}).Text, "send the items")
		}
		require.Equal(t, "identity", g.Last().Header.Get("Accept-Encoding"))
	})
}

func TestLearnedUsageEndsNoChat(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for _, window := range []string{"", "budget_tokens=16000"} {
			g.each("stuck"+window, func(g *rig, path, id string) {
				g.storeExchanges(id, 3, 300)
				g.OK("PUT", contextPath(id), doc{"token_budget": 16000})
				g.OK("POST", contextPath(id)+"/usage", doc{"used_tokens": 1009, "input_tokens": 36847})
				for i := range 9 {
					g.OK("POST", path, request(path, nil, "a"), "X-Fastpaca-Context", id, "X-Fastpaca-Window", window)
					require.Len(t, g.read(), 7+2*i)
				}
				require.Less(t, g.OK("GET", contextPath(id), nil).Body()["used_tokens"], 2000.0, "the reports have corrected it")
				g.OK("POST", contextPath(id)+"/usage", doc{"used_tokens": 1009, "input_tokens": 900_000})
				g.OK("POST", path, request(path, nil, filler(12000)), "X-Fastpaca-Context", id, "X-Fastpaca-Window", window)
			})
		}
		deferred := doc{"name": "find", "description": filler(2000), "defer_loading": true}
		tools := doc{"tools": []doc{deferred, {"type": "namespace", "tools": []doc{deferred}}}}
		g.OK("POST", responses, request(responses, tools, "a"), "X-Fastpaca-Window", "budget_tokens=1000")
		require.Equal(t, 2, strings.Count(g.body(), "defer_loading"))
	})
}

func TestSummarizerFallsBackToMaxTokens(t *testing.T) {
	withGateway(t, withWriter, func(t *testing.T, g *rig) {
		g.reject(422, "max_completion_tokens: Extra inputs are not permitted", containing("max_completion_tokens"))
		g.storeExchanges("c", 14, 100)
		g.OK("PUT", contextPath("c"), doc{"token_budget": 2000, "policy": "summarize"})
		g.summarized("c")
		require.Contains(t, g.body(), `"max_tokens"`)
	})
}
