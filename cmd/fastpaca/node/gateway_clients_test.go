package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/suite"
)

func TestGatewayNamesAndCreatesContexts(t *testing.T) {
	env := map[string]string{
		"FASTPACA_GATEWAY_CONTEXT_FROM": "header:session-id, body:metadata.session", "FASTPACA_GATEWAY_HISTORY": "append",
		"FASTPACA_DEFAULT_TOKEN_BUDGET": "8000",
	}
	withGateway(t, env, func(g *gatewayRig) {
		g.each("named", func(g *gatewayRig, path, id string) {
			g.ok("POST", "/v1/gateway/"+id+path, conversation(path, nil, "url"), "session-id", "ignored")
			g.ok("POST", path, conversation(path, nil, "header", "answer", "again"), "session-id", id)
			g.ok("POST", path, conversation(path, object{"metadata": object{"session": id}}, "body"))
			require.Len(g.t, g.logged(id, ""), 8)
			require.EqualValues(g.t, 8000, g.ok("GET", "/v1/contexts/"+id, nil).fields.Number("token_budget"), "the operator's")
			require.Equal(g.t, 400, g.do("POST", "/v1/gateway/"+id+path, conversation(path, nil, "a"), "X-Fastpaca-Context", "other").status)
			require.Equal(g.t, 400, g.do("POST", path, conversation(path, nil, "a"), "X-Fastpaca-History", "all").status)
		})
		g.each("owned", func(g *gatewayRig, path, id string) {
			send := func(settings string) gatewayResponse {
				return g.do("POST", path, conversation(path, nil, "a"), "X-Fastpaca-Context", id, "X-Fastpaca-Settings", settings)
			}
			_, calls := g.sent()
			for _, bad := range []string{`{"ttl":1}`, `[]`, `{"policy":{"strategy":"none"}}`, `{"policy":"none"}`} {
				require.Equal(g.t, 400, send(bad).status, bad)
			}
			_, after := g.sent()
			require.Equal(g.t, calls, after)
			require.Equal(g.t, 200, send(`{"metadata":{"user":"`+id+`"},"ttl_seconds":60,"policy":"manual"}`).status)
			require.Equal(g.t, 200, send(`{"ttl_seconds":1}`).status)
			info := g.ok("GET", "/v1/contexts/"+id, nil).fields
			require.Equal(g.t, "60 manual", fmt.Sprint(info.Number("ttl_seconds"), " ", info.Object("policy").Text("strategy")))
			require.EqualValues(g.t, 1, g.ok("POST", "/v1/purges", object{"metadata": object{"user": id}}).fields.Number("count"))
		})
	})
}

func TestGatewayContinuesStatelessResponses(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		// resend returns the form in which a client keeps a reply.
		talk := func(history []object, turns int, resend func(item jsonscan.Fields) object, headers ...string) (id string, _ []object) {
			for i := range turns {
				history = append(history, object{"role": "user", "content": fmt.Sprint("question ", i)})
				res := g.ok("POST", responsesPath, object{"model": "m", "input": history}, headers...)
				require.Len(t, g.read(), len(history))
				if i > 0 {
					require.Equal(t, id, res.header.Get("X-Fastpaca-Context"))
				}
				id = res.header.Get("X-Fastpaca-Context")
				history = append(history, resend(jsonscan.ParseFields(jsonscan.List(res.fields.Get("output"))[0])))
			}
			require.Len(t, g.logged(id, ""), len(history))
			return id, history
		}
		text := func(item jsonscan.Fields) object {
			return object{"role": "assistant", "content": textsOf(jsonscan.AppendList(nil, [][]byte{item.Encode()}))[0]}
		}
		reference := func(item jsonscan.Fields) object { return object{"type": "item_reference", "id": item.Text("id")} }

		first, history := talk(nil, 12, text)
		branch, _ := talk(history[:4:4], 2, text)
		require.NotEqual(t, first, branch)
		require.Len(t, g.logged(first, "&view=live"), 24, "its responses stay")

		id, history := talk(nil, 12, reference)
		// With another header, the node's memory misses, as after a restart.
		again, history := talk(history, 2, reference, "X-Fastpaca-Settings", "{}")
		require.Equal(t, id, again)
		g.ok("POST", "/v1/contexts/"+id+"/purge", nil)
		require.Equal(t, 400, g.do("POST", responsesPath, object{"model": "m", "input": history}).status)
	})
}

func TestGatewayPassesThrough(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
		g.intercept(func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
			fmt.Fprint(w, r.URL.Path, " ", r.Header.Get("Traceparent"))
			return true
		})
		for _, prefix := range []string{"", "/v1/gateway/chat"} {
			for _, path := range []string{"/v1/embeddings", "/v1/responses/compact", "/v1/responses/input_tokens"} {
				require.Equal(t, path+" "+trace, g.ok("POST", prefix+path, object{"input": "a"}, "Traceparent", trace).text)
			}
			require.Equal(t, "/v1/models/Qwen/Qwen3 ", g.ok("GET", prefix+"/v1/models/Qwen/Qwen3", nil).text)
			require.Equal(t, 404, g.do("POST", prefix+"/v1/files", object{}).status)
		}

		respond := func(events ...string) {
			g.intercept(func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
				writeEvents(w, events...)
				return true
			})
		}
		stream := object{"stream": true, "store": false}
		respond(`{"choices":[{"delta":{"content":"Hi"}}]}`, "not JSON", "[DONE]")
		require.Equal(t, "data: {\"choices\":[{\"delta\":{\"content\":\"Hi\"}}]}\n\ndata: not JSON\n\ndata: [DONE]\n\n",
			g.ok("POST", chatPath, conversation(chatPath, stream, "a")).text)
		for _, failure := range []string{
			`{"type":"response.failed","response":{"error":{"code":"rate_limit_exceeded"}}}`, `{"type":"error","code":"rate_limit_exceeded"}`,
		} {
			for _, events := range [][]string{{responseCreated, failure}, {responseCreated, `{"type":"response.output_text.delta","delta":"Hi"}`, failure}} {
				respond(events...)
				res := g.ok("POST", responsesPath, conversation(responsesPath, object{"stream": true}, "a"), "X-Fastpaca-Context", "failed")
				require.Equal(t, len(events), strings.Count(res.text, "event: "), res.text)
				require.Contains(t, res.text, "rate_limit_exceeded")
			}
		}

		hour := []object{{"role": "user", "content": []object{{"type": "text", "text": "a", "cache_control": object{"type": "ephemeral", "ttl": "1h"}}}}}
		g.intercept(nil)
		g.ok("POST", messagesPath, object{"model": "m", "system": "Be brief.", "messages": hour}, "X-Fastpaca-Context", "hour")
		require.Equal(t, 2, strings.Count(g.body(), `"ttl":"1h"`))
	})
}

func TestGatewayDeliversAReplyThatIsTooLargeForOneWrite(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, nil, func(g *gatewayRig) {
		for id, c := range map[string]struct{ items, bytes, stored int }{"large": {3, 3 << 20, 4}, "many": {1200, 1, 1201}, "one": {1, 9 << 20, 1}} {
			g.intercept(func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
				item := `{"type":"image_generation_call","result":"` + strings.Repeat("A", c.bytes) + `"}`
				fmt.Fprintf(w, `{"status":"completed","output":[%s]}`, strings.Repeat(","+item, c.items)[1:])
				return true
			})
			res := g.ok("POST", responsesPath, object{"conversation": id, "input": "Draw."})
			require.Len(t, jsonscan.List(res.fields.Get("output")), c.items)
			require.Len(t, g.logged(id, ""), c.stored)
		}
	})
}

func TestGatewayWithATokenForMetadata(t *testing.T) {
	const key = "the-key-of-the-store"
	withGateway(t, map[string]string{"FASTPACA_API_KEY": key, "FASTPACA_TOKEN_SECRET": strings.Repeat("s", 32)}, func(g *gatewayRig) {
		grant := object{"metadata": object{"user": "ann"}, "scopes": []string{"generate"}}
		ann := *g
		ann.key = g.ok("POST", "/v1/tokens", grant).fields.Text("token")
		ann.talk(chatPath, "c", "record", nil, nil, "a", "b")
		ann.ask(chatPath, "c", "record", nil, "title")
		contexts := jsonscan.List(g.ok("GET", "/v1/contexts?metadata[user]=ann", nil).fields.Get("contexts"))
		require.Len(t, contexts, 2)
		for _, info := range contexts {
			require.EqualValues(t, 100_000, jsonscan.ParseFields(info).Number("token_budget"))
		}
		res := ann.do("POST", chatPath, conversation(chatPath, nil, "a"), "X-Fastpaca-Context", "d", "X-Fastpaca-Settings", `{"metadata":{"user":"bob"}}`)
		require.Equal(t, 403, res.status)
	})
}
