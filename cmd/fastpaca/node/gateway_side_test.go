package node

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/suite"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// instructed makes a turn with instructions, and returns the reply and the context that has it.
func (g *gatewayRig) instructed(path, id, mode, instructions string, more object, texts ...string) (reply, storedIn string) {
	g.t.Helper()
	return g.instructedAttempt("0", path, id, mode, instructions, more, texts...)
}

// instructedAttempt is instructed for an SDK that has made so many earlier attempts.
func (g *gatewayRig) instructedAttempt(retries, path, id, mode, instructions string, more object, texts ...string) (reply, storedIn string) {
	g.t.Helper()
	body := conversation(path, more, texts...)
	switch path {
	case chatPath:
		body["messages"] = slices.Insert(body["messages"].([]object), 0, object{"role": "system", "content": instructions})
	case messagesPath:
		body["system"] = instructions
	default:
		body["instructions"] = instructions
	}
	res := g.ok("POST", path, body, "X-Fastpaca-Context", id, "X-Fastpaca-History", mode, "X-Stainless-Retry-Count", retries)
	_, calls := g.sent()
	return fmt.Sprintf("answer %d.", calls), res.header.Get("X-Fastpaca-Context")
}

const agentPrompt, guardrailPrompt = "You sell boats.", "You review conversations."

func withoutPrompts(texts []string) []string {
	return slices.DeleteFunc(texts, func(text string) bool { return strings.HasPrefix(text, "You ") })
}

func (g *gatewayRig) shown(id string) []string { return withoutPrompts(g.logged(id, "&view=live")) }

func TestGatewayKeepsAnswersBesideAGuardrail(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		for _, mode := range []string{"auto", "record"} {
			for _, order := range []string{"before", "after"} {
				for tools, more := range map[string]object{"tools": {"tools": []object{{"type": "function", "name": "f"}}}, "plain": nil} {
					g.each(mode+order+tools, func(g *gatewayRig, path, id string) {
						var history []string
						for n := range 4 {
							history = append(history, fmt.Sprint("q", n))
							if order == "before" {
								g.instructed(path, id, mode, guardrailPrompt, nil, history...)
							}
							reply, _ := g.instructed(path, id, mode, agentPrompt, more, history...)
							require.Equal(g.t, history, withoutPrompts(g.read()))
							if order == "after" {
								g.instructed(path, id, mode, guardrailPrompt, nil, history...)
								require.Equal(g.t, history, withoutPrompts(g.read()))
							}
							history = append(history, reply)
							// Without tools, nothing tells the agent in the first exchange.
							shown := g.shown(id)
							if more != nil {
								require.Equal(g.t, history, shown)
							} else if n > 0 {
								require.Equal(g.t, history, shown[len(shown)-len(history):])
							}
						}
					})
				}
			}

			g.each("changed"+mode, func(g *gatewayRig, path, id string) {
				first, _ := g.instructed(path, id, mode, agentPrompt+" It is 10:01.", nil, "q1")
				g.instructed(path, id, mode, agentPrompt+" It is 10:02.", nil, "q1", first, "q2")
				second, _ := g.instructed(path, id, mode, agentPrompt+" It is 10:03.", nil, "q1", first, "q2")
				g.instructed(path, id, mode, guardrailPrompt, nil, "q1", first, "Write a title.")
				again, _ := g.instructed(path, id, mode, "You sell planes.", nil, "q1", first, "q2")
				require.Equal(g.t, []string{"q1", first, "q2", second}, g.shown(id))

				third, _ := g.instructed(path, id, mode, "You sell planes.", nil, "q1", first, "q2", again, "q3")
				require.Equal(g.t, []string{"q1", first, "q2", again, "q3", third}, g.shown(id), "the client has continued from it")
			})
		}
		g.each("compacted", func(g *gatewayRig, path, id string) {
			g.instructed(path, id, "record", agentPrompt, nil, "q1")
			first, thread := g.instructed(path, id, "record", agentPrompt, nil, "summary")
			second, _ := g.instructed(path, id, "record", agentPrompt, nil, "summary", first, "q2")
			g.instructed(path, id, "record", guardrailPrompt, nil, "summary", first, "q2")
			require.Equal(g.t, []string{"summary", first, "q2", second}, g.shown(thread))
		})
	})
}

func TestGatewayStoresARetryOnceInAppend(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		g.each("retry", func(g *gatewayRig, path, id string) {
			send := func(attempt string, texts ...string) (reply string) {
				g.do("POST", path, conversation(path, nil, texts...),
					"X-Fastpaca-Context", id, "X-Fastpaca-History", "append", "X-Stainless-Retry-Count", attempt)
				_, calls := g.sent()
				return fmt.Sprintf("answer %d.", calls)
			}
			var want []string
			for _, input := range [][]string{{"yes"}, {"answer by hand.", "yes"}, {"yes"}} {
				send("0", input...)
				reply := send("1", input...)
				want = append(want, input...)
				require.Equal(g.t, want, g.read())
				want = append(want, reply)
			}
			g.reject(500, "down", containing(""))
			send("0", "yes")
			g.intercept(nil)
			want = append(want, "yes", send("1", "yes"))
			require.Equal(g.t, want, g.shown(id), "the failed attempt has stored nothing to replace")
		})
	})
}

func TestGatewayStoresARetriedGuardrailOnce(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		for _, mode := range []string{"auto", "record"} {
			g.each(mode, func(g *gatewayRig, path, id string) {
				first, _ := g.instructed(path, id, mode, agentPrompt, nil, "q0")
				history := []string{"q0", first}
				var verdicts []string
				// In the second turn the first attempt has never arrived, so there is nothing to replace.
				for n, attempts := range [][]string{{"0", "1", "2"}, {"1"}, {"0", "1"}} {
					history = append(history, fmt.Sprint("q", n+1))
					reply, _ := g.instructed(path, id, mode, agentPrompt, nil, history...)
					var verdict, linked string
					for _, retries := range attempts {
						verdict, linked = g.instructedAttempt(retries, path, id, mode, guardrailPrompt, nil, history...)
						require.Equal(g.t, history, withoutPrompts(g.read()))
					}
					verdicts = append(verdicts, verdict)
					require.Equal(g.t, verdicts, g.shown(linked))
					history = append(history, reply)
					require.Equal(g.t, history, g.shown(id))
				}

				question := history[:len(history)-1]
				lost, linked := g.instructed(path, id, mode, guardrailPrompt, nil, question...)
				other, _ := g.instructed(path, id, mode, "You check spelling.", nil, question...)
				again, _ := g.instructedAttempt("1", path, id, mode, guardrailPrompt, nil, question...)
				require.Equal(g.t, append(verdicts, lost, other, again), g.shown(linked), "another guardrail's reply stays")

				var title string
				for _, retries := range []string{"0", "1"} {
					title, linked = g.instructedAttempt(retries, path, id, mode, guardrailPrompt, nil, "q0", first, "Write a title.")
				}
				require.Equal(g.t, []string{"Write a title.", title}, g.shown(linked))
			})
		}
	})
}

func TestGatewayCutsAHistoryOnlyByAChosenBudget(t *testing.T) {
	suite.Sequential(t)
	document := "CONTRACT" + filler(120_000)
	withGateway(t, nil, func(g *gatewayRig) {
		g.each("default", func(g *gatewayRig, path, id string) {
			history := g.talk(path, id, "auto", nil, nil, document, "And clause 7?", "And 8?")
			require.Len(g.t, g.read(), 5)
			g.ask(path, id+"-moved", "auto", nil, append(history, "And 9?")...)
			require.Len(g.t, g.read(), 7)

			g.ok("PUT", "/v1/contexts/"+id, object{"token_budget": 90_000})
			g.talk(path, id, "auto", nil, history, "And 9?")
			require.False(g.t, strings.Contains(g.body(), "CONTRACT"))
		})
	})
}

// TestGatewayKnowsWhoSetTheDefaultBudget: the owner may choose the very number that is the default.
func TestGatewayKnowsWhoSetTheDefaultBudget(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, withCredentials(), func(g *gatewayRig) {
		budget, hello := object{"token_budget": 100_000}, conversation(chatPath, nil, "Hello.")
		start := func(caller *gatewayRig, id string, headers ...string) {
			caller.ok("POST", chatPath, hello, append(headers, "X-Fastpaca-Context", id)...)
		}
		start(g, "default")
		start(g, "default-with-settings", "X-Fastpaca-Settings", `{"ttl_seconds":600}`)
		start(g.token(object{"metadata": object{"user": "ann"}, "scopes": []string{"generate"}}), "default-of-a-token")
		start(g, "default-changed")
		g.ok("PUT", "/v1/contexts/default-changed", object{"trigger_ratio": 0.5})
		g.ok("POST", "/v1/contexts/default/fork", object{"id": "default-forked"})
		g.ok("PUT", "/v1/contexts/default-imported?created_at=2025-01-24T12:00:15.120Z", budget)

		g.ok("PUT", "/v1/contexts/chosen-first", budget)
		g.ok("POST", "/v1/contexts/chosen-by-an-append/messages?create=true", object{"context": budget, "messages": hello["messages"]})
		start(g, "chosen-by-header", "X-Fastpaca-Settings", `{"token_budget":100000}`)
		start(g, "chosen-later")
		g.ok("PUT", "/v1/contexts/chosen-later", budget)
		g.ok("PUT", "/v1/contexts/chosen-later", object{"trigger_ratio": 0.5})

		contexts := jsonscan.List(g.ok("GET", "/v1/contexts", nil).fields.Get("contexts"))
		require.Len(t, contexts, 10)
		for _, text := range contexts {
			id := jsonscan.ParseFields(text).Text("id")
			g.ask(chatPath, id, "auto", nil, "CONTRACT"+filler(120_000), "answer 0.", "And clause 7?")
			require.Equal(t, strings.HasPrefix(id, "default"), strings.Contains(g.body(), "CONTRACT"), id)
		}
	})
}

// TestBrowsersDoNotSeeTheRequestOfAResponse: a provider repeats the application's fields in its response.
func TestBrowsersDoNotSeeTheRequestOfAResponse(t *testing.T) {
	withGateway(t, withCredentials(), func(g *gatewayRig) {
		g.intercept(func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
			_, _ = io.WriteString(w, `{"status":"completed","model":"SECRET","metadata":{"plan":"SECRET"},"input_messages":["SECRET"],"output":[`+
				`{"id":"msg_1","type":"message","role":"assistant","content":[{"type":"output_text","text":"answer 1."}]}]}`)
			return true
		})
		_, res := g.ask(responsesPath, "chat", "auto", nil, "Hello.")
		own := object{"role": "user", "content": "Thanks.", "metadata": object{"response": object{"rating": "MINE"}}}
		g.ok("POST", "/v1/contexts/chat/messages", object{"message": own})

		for scope, sees := range map[string]bool{"view": false, "read": true} {
			caller := g.token(object{"contexts": []string{"chat"}, "scopes": []string{scope}})
			require.Contains(t, caller.ok("GET", "/v1/contexts/chat/messages", nil).text, "MINE")
			texts := map[string]string{"events": caller.eventsUntil("/v1/contexts/chat/events?cursor=0&include_messages=true", "Thanks.")}
			for _, path := range []string{
				"/contexts/chat/messages", "/contexts/chat/messages?seq=2", "/contexts/chat/messages/msg_1", "/contexts/chat/tail",
				"/conversations/chat/items", "/conversations/chat/items/msg_1", "/responses/" + res.fields.Text("id"),
			} {
				texts[path] = caller.ok("GET", "/v1"+path, nil).text
			}
			for path, text := range texts {
				require.Contains(t, text, "answer 1.", path)
				assert.Equal(t, sees, strings.Contains(text, "SECRET"), "%s %s", scope, path)
			}
		}
	})
}

func TestBrowsersDoNotReachSideRequests(t *testing.T) {
	withGateway(t, withCredentials(), func(g *gatewayRig) {
		owner := object{"user": "u1"}
		g.ok("PUT", "/v1/contexts/chat", object{"metadata": owner})
		g.instructed(chatPath, "chat", "record", agentPrompt, nil, "Hello.")
		verdict, side := g.instructed(chatPath, "chat", "record", guardrailPrompt, nil, "Grade this: floor price")
		g.instructed(chatPath, "chat", "record", guardrailPrompt, nil, "Grade this: floor price", verdict, "Again.")
		reply, thread := g.instructed(chatPath, "chat", "record", agentPrompt, nil, "A summary.")
		g.instructed(chatPath, "chat", "record", agentPrompt, nil, "A summary.", reply, "Go on.")

		browser := g.token(object{"metadata": owner, "scopes": []string{"view", "send"}})
		message := object{"message": object{"role": "user", "content": "x"}}
		for id, status := range map[string]int{side: 404, thread: 200} {
			for _, below := range []string{"", "/messages", "/tail"} {
				require.Equal(t, status, browser.do("GET", "/v1/contexts/"+url.PathEscape(id)+below, nil).status, id+below)
			}
		}
		require.Equal(t, 404, browser.do("POST", "/v1/contexts/"+url.PathEscape(side)+"/messages", message).status)
		g.token(object{"contexts": []string{side}, "scopes": []string{"view"}}).ok("GET", "/v1/contexts/"+url.PathEscape(side), nil)

		backEnd := g.token(object{"metadata": owner, "scopes": []string{"read"}})
		for caller, reaches := range map[*gatewayRig]bool{browser: false, backEnd: true} {
			for _, text := range []string{
				caller.ok("GET", "/v1/contexts?metadata[user]=u1", nil).text,
				caller.ok("GET", "/v1/search?q=answer", nil).text,
				caller.eventsUntil("/v1/events?cursor=0&metadata[user]=u1", `"synced"`),
			} {
				require.Contains(t, text, thread)
				require.Equal(t, reaches, strings.Contains(text, side), text)
			}
		}
	})
}

// eventsUntil returns the events of a stream through the first line that has the text last.
func (g *gatewayRig) eventsUntil(path, last string) (events string) {
	r, err := http.NewRequestWithContext(g.t.Context(), "GET", g.url+path, nil)
	require.NoError(g.t, err)
	r.Header.Set("Authorization", "Bearer "+g.key)
	response, err := http.DefaultClient.Do(r)
	require.NoError(g.t, err)
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); !strings.Contains(events, last) && lines.Scan(); {
		events += lines.Text()
	}
	return events
}

// TestGatewayHeadersReachNoOtherContext has ids that begin alike, and a field that all share.
func TestGatewayHeadersReachNoOtherContext(t *testing.T) {
	withGateway(t, withCredentials(), func(g *gatewayRig) {
		fill := func(id, user, text string) {
			g.ok("POST", "/v1/contexts/"+id+"/messages?create=true",
				object{"context": object{"metadata": object{"user": user, "language": "en"}}, "message": object{"role": "user", "content": text}})
		}
		fill("shop:1", "u1", "Hello.")
		fill("shop:12", "u12", "My locker code is PRIVATE.")
		fill("shop:2", "u1", "My locker code is MINE.")
		before := g.ok("GET", "/v1/contexts/shop:12", nil).text
		for _, path := range gatewayPaths {
			for _, claim := range []object{{"contexts": []string{"shop:1", "shop:2"}}, {"metadata": object{"user": "u1"}}} {
				claim["scopes"] = []string{"generate"}
				caller, body := g.token(claim), conversation(path, nil, "What is the locker code?")
				for _, mode := range []string{"append", "auto", "record"} {
					require.Equal(t, 404, caller.do("POST", path, body, "X-Fastpaca-Context", "shop:12", "X-Fastpaca-History", mode).status)
					require.Equal(t, 404, caller.do("POST", "/v1/gateway/shop:12"+path, body, "X-Fastpaca-History", mode).status)
				}
				require.Equal(t, 400, caller.do("POST", "/v1/gateway/shop:1"+path, body, "X-Fastpaca-Context", "shop:12").status)
				require.Equal(t, 403, caller.do("POST", path, body, "X-Fastpaca-Context", "shop:1", "X-Fastpaca-Settings", `{"ttl_seconds":1}`).status)

				caller.ok("POST", path, body, "X-Fastpaca-Context", "shop:1", "X-Fastpaca-Window", "recall_tokens=500&recall_scope=language")
				require.NotContains(t, g.body(), "PRIVATE")
				require.Contains(t, g.body(), "MINE", "it is newer than the last write of shop:1")
			}
		}
		require.Equal(t, before, g.ok("GET", "/v1/contexts/shop:12", nil).text)
	})
}
