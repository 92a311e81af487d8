package gateway

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHistory(t *testing.T) {
	g := newRig(t, 1)
	g.each("only-new", func(g *rig, path, id string) {
		require.Contains(g.t, g.turn(path, id, doc{"unknown": 7}, "a").text, `"extra":1`)
		require.EqualValues(g.t, 7, g.last().body["unknown"])
		res := g.turn(path, id, streamed, "a")
		require.Contains(g.t, res.text, finalEvents[path])
		require.NotContains(g.t, res.text, `"choices":[]`, "the client has not asked for the usage")
		require.Equal(g.t, []string{"a", "re: a", "a"}, g.last().texts())
		g.hasHistory(id, "a", "re: a", "a", "re: a")
		require.EqualValues(g.t, 2, g.ok("GET", contextPath(id), nil).body["version"], "one write for each turn")
		require.Empty(g.t, g.turn(path, id, nil, "a").header.Get("X-Fastpaca-Ignored"))
	})
	g.each("resent", func(g *rig, path, id string) {
		g.turn(path, id, nil, "a")
		g.turn(path, id, streamed, "a", "re: a", "b")
		g.turn(path, id, nil, "a", "re: a", "b", "re: b", "c")
		g.hasHistory(id, "a", "re: a", "b", "re: b", "c", "re: c")
		g.next(func(r *reply) { r.say("again") })
		g.turn(path, id, nil, "a", "re: a", "b", "re: b", "c")
		require.Equal(g.t, []string{"a", "re: a", "b", "re: b", "c"}, g.last().texts())
		g.hasHistory(id, "a", "re: a", "b", "re: b", "c", "again")
		g.next(failWith(500, "{}"))
		g.try(path, id, nil, "a", "re: a", "edited")
		g.hasHistory(id, "a", "re: a", "b", "re: b", "c", "again")
		g.turn(path, id, streamed, "a", "re: a", "edited")
		require.Equal(g.t, []string{"a", "re: a", "edited"}, g.last().texts())
		g.hasHistory(id, "a", "re: a", "edited", "re: edited")
	})
	g.each("moved", func(g *rig, path, id string) {
		first := doc{"id": "msg_a", "role": "user", "content": "typo"}
		g.ok("POST", contextPath(id)+"/messages?create=true", doc{"messages": []doc{first, assistant("re: a")}})
		g.ok("PUT", contextPath(id)+"/messages/msg_a", doc{"message": user("a")})
		g.turn(path, id, nil, "a", "re: a", "b")
		g.turn(path, id, nil, "a", "re: a", "c")
		g.hasHistory(id, "a", "re: a", "c", "re: c")
	})
	g.each("purged", func(g *rig, path, id string) {
		g.turn(path, id, nil, "a", "re: a", "secret")
		g.ok("POST", contextPath(id)+"/messages/purge?seq=3", nil)
		g.ok("POST", contextPath(id)+"/messages/purge?seq=4", nil)
		g.turn(path, id, nil, "a", "re: a", "secret", "re: secret", "b")
		require.NotContains(g.t, string(g.last().raw), "secret")
		g.hasHistory(id, "a", "re: a", "b", "re: b")
	})
	g.each("errors", func(g *rig, path, id string) {
		g.next(failWith(500, `{"error":"as Ollama says it"}`), failWith(429, `{"error":{"message":"slow"}}`, "Retry-After", "7"),
			failWith(307, "", "Location", "/elsewhere"), failWith(200, "<html>"))
		res := g.try(path, id, nil, "a")
		require.Equal(g.t, `500 {"error":"as Ollama says it"}`, fmt.Sprint(res.status, " ", res.text))
		res = g.try(path, id, streamed, "b")
		require.Equal(g.t, `429 7 {"error":{"message":"slow"}}`, fmt.Sprint(res.status, " ", res.header.Get("Retry-After"), " ", res.text))
		require.Equal(g.t, []string{"b"}, g.last().texts())
		require.Equal(g.t, 502, g.try(path, id, nil, "c").status)
		require.Equal(g.t, 502, g.try(path, id, nil, "d").status)
		require.Nil(g.t, g.history(id))
	})
	g.each("retry", func(g *rig, path, id string) {
		retry := func() {
			g.ok("POST", path, request(path, nil, "yes"), "X-Fastpaca-Context", id, "X-Stainless-Retry-Count", "1")
		}
		g.turn(path, id, nil, "yes")
		retry() // its response was lost
		g.hasHistory(id, "yes", "re: yes")
		g.next(failWith(500, "{}"))
		g.try(path, id, nil, "yes") // the user says it again
		retry()
		g.hasHistory(id, "yes", "re: yes", "yes", "re: yes")
		g.ok("POST", path, request(path, nil, "k"), "X-Fastpaca-Context", id, "Idempotency-Key", "k/1")
		res := g.do("POST", path, request(path, nil, "k"), "X-Fastpaca-Context", id, "Idempotency-Key", "k/1")
		require.Equal(g.t, "409 false", fmt.Sprint(res.status, " ", res.header.Get("X-Should-Retry")))
		require.Len(g.t, g.history(id), 6)
	})
	g.each("broken", func(g *rig, path, id string) {
		g.turn(path, id, nil, "a")
		g.next(func(r *reply) { r.delta("Half") }, func(r *reply) { r.delta("Half"); panic(http.ErrAbortHandler) })
		for range 2 {
			res := g.turn(path, id, streamed, "b")
			require.Contains(g.t, res.text, `"error":{`)
			require.NotContains(g.t, res.text, finalEvents[path])
		}
		g.hasHistory(id, "a", "re: a")
	})
	g.each("empty", func(g *rig, path, id string) {
		g.next(func(r *reply) { r.say("") })
		g.turn(path, id, streamed, "a")
		g.next(func(r *reply) { r.say("re: b") })
		g.turn(path, id, nil, "b")
		require.Equal(g.t, "u", g.last().roleOrder())
		g.hasHistory(id, "a", "", "b", "re: b")
	})
}

func TestWhileTheModelReplies(t *testing.T) {
	g := newRig(t, 1)
	g.each("disconnect", func(g *rig, path, id string) {
		g.pause()
		ctx, leave := context.WithCancel(g.t.Context())
		g.start(ctx, path, id, "a")
		leave()
		g.turn(path, id, nil, "a", "Half", "b")
		g.hasHistory(id, "a", "Half", "b", "re: b")
	})
	g.each("stop", func(g *rig, path, id string) {
		g.ok("PUT", contextPath(id), nil)
		events, err := g.open(g.t.Context(), "GET", contextPath(id)+"/events?drafts=true", nil)
		require.NoError(g.t, err)
		defer events.Body.Close()
		lines := bufio.NewScanner(events.Body)
		await := func(text string) {
			for !strings.Contains(lines.Text(), text) {
				require.True(g.t, lines.Scan())
			}
		}
		g.pause()
		header, rest := g.start(g.t.Context(), path, id, "a")
		await(`"text":"Half"`)
		g.hasHistory(id)
		g.ok("DELETE", contextPath(id)+"/drafts/"+header.Get("X-Fastpaca-Draft"), nil)
		text, err := rest()
		require.NoError(g.t, err)
		require.Contains(g.t, text, strings.Replace(finalEvents[path], "completed", "incomplete", 1))
		g.hasHistory(id, "a", "Half")
		await(`"type":"message"`)
	})
	g.each("concurrent", func(g *rig, path, id string) {
		g.turn(path, id, nil, "a")
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() { g.try(path, id, doc{"stream": i%2 == 0}, fmt.Sprint("q", i)) })
		}
		all.Wait()
		history := g.history(id)
		require.Len(g.t, history, 18)
		require.Equal(g.t, history[:17], g.last().texts(), "the last turn has seen all others")
		for i := 0; i < len(history); i += 2 {
			require.Equal(g.t, "re: "+history[i], history[i+1])
		}
	})
	meanwhile := func(name string, change func(g *rig, id string), want ...string) {
		g.each(name, func(g *rig, path, id string) {
			g.turn(path, id, nil, "a")
			_, resume := g.pause()
			_, rest := g.start(g.t.Context(), path, id, "b")
			change(g, id)
			resume()
			text, err := rest()
			require.NoError(g.t, err)
			require.Equal(g.t, len(want) > 2, strings.Contains(text, finalEvents[path]), text)
			require.Equal(g.t, len(want) <= 2, strings.Contains(text, `"error":{`), text)
			g.hasHistory(id, want...)
		})
	}
	meanwhile("summary", func(g *rig, id string) {
		g.ok("POST", contextPath(id)+"/summaries", doc{"through_seq": 2, "messages": []doc{user("summary")}})
	}, "a", "re: a", "b", "Half and the rest")
	meanwhile("append", func(g *rig, id string) {
		g.ok("POST", contextPath(id)+"/messages", doc{"message": user("note")})
	}, "a", "re: a", "note", "b", "Half and the rest")
	meanwhile("clear", func(g *rig, id string) { g.ok("POST", contextPath(id)+"/rewrite", doc{"from_seq": 1}) })
	meanwhile("delete", func(g *rig, id string) { g.ok("DELETE", contextPath(id), nil) }, "a", "re: a")
	meanwhile("purge", func(g *rig, id string) { g.ok("POST", contextPath(id)+"/purge", nil) })
	meanwhile("reuse", func(g *rig, id string) {
		g.ok("POST", contextPath(id)+"/purge", nil)
		g.ok("POST", contextPath(id)+"/messages?create=true", doc{"messages": []doc{user("x"), assistant("y")}})
	}, "x", "y")
}

// TestWindowIsThatOfStoredInput compares each request with the window of a twin context, to which
// the input is appended first.
func TestWindowIsThatOfStoredInput(t *testing.T) {
	g := newRig(t, 1, "FASTPACA_TAIL_KEEP=16")
	random := rand.New(rand.NewPCG(40, 1))
	for _, policy := range []string{"budget", "last_n", "skip_parts", "manual"} {
		id, twin := policy, policy+"-twin"
		for _, name := range []string{id, twin} {
			g.ok("PUT", contextPath(name), doc{"token_budget": 300, "policy": doc{"strategy": policy}})
		}
		var said []string
		var seqs []any
		for i := range 30 {
			question, below := fmt.Sprint(i, strings.Repeat(" word", random.IntN(40))), "/messages"
			write := doc{"messages": []doc{user(question)}}
			if n := len(seqs); n > 2 && random.IntN(5) == 0 { // edit an earlier question
				n = 1 + random.IntN(n-1)
				below, write["from_seq"], said, seqs = "/rewrite", seqs[n], said[:2*n], seqs[:n]
			}
			results := g.ok("POST", contextPath(twin)+below, write).body["results"].([]any)
			want := texts(g.ok("GET", contextPath(twin)+"/context?format=openai", nil).body["messages"].([]any))
			said, seqs = append(said, question), append(seqs, results[0].(doc)["seq"])
			g.turn(chat, id, nil, said...)
			require.Equal(t, want, g.last().texts(), "%s, turn %d", policy, i)
			said = append(said, "re: "+question)
			g.ok("POST", contextPath(twin)+"/messages", doc{"message": assistant("re: " + question)})
		}
		g.hasHistory(id, said...)
	}
}

func TestInstructionsToolsAndUsage(t *testing.T) {
	g := newRig(t, 1)
	system := func(text, question string) doc {
		return doc{"messages": []doc{{"role": "system", "content": text}, user(question)}}
	}
	g.turn(chat, "system", system("Be brief.", "a"))
	g.turn(chat, "system", nil, "b")
	require.Equal(t, []string{"Be brief.", "a", "re: a", "b"}, g.last().texts())
	g.turn(chat, "system", system("Be kind.", "c"))
	require.Equal(t, []string{"Be kind.", "a", "re: a", "b", "re: b", "c"}, g.last().texts())
	g.hasHistory("system", "Be brief.", "a", "re: a", "b", "re: b", "c", "re: c")

	// Many clients send store:false in every call, and it concerns only the provider.
	g.turn(chat, "opening", doc{"store": false, "messages": []doc{{"role": "system", "content": "Greet."}}})
	require.Equal(t, []any{[]string{"Greet."}, false}, []any{g.last().texts(), g.last().body["store"]})
	g.turn(chat, "opening", doc{"messages": []doc{{"role": "system", "content": "Greet."}, assistant("re: Greet."), user("a")}})
	g.hasHistory("opening", "Greet.", "re: Greet.", "a", "re: a")

	mark := doc{"type": "ephemeral"}
	g.turn(messages, "marks", nil, "a")
	g.turn(messages, "marks", doc{"system": "Be brief.", "tools": []doc{{"name": "x", "cache_control": mark}, {"name": "y", "cache_control": mark}}}, "b")
	require.Equal(t, []any{doc{"type": "text", "text": "Be brief.", "cache_control": mark}}, g.last().body["system"])
	require.Equal(t, 4, strings.Count(string(g.last().raw), "cache_control"))
	g.hasHistory("marks", "a", "re: a", "b", "re: b")

	g.each("fit", func(g *rig, path, id string) {
		g.ok("PUT", contextPath(id), doc{"token_budget": 1000})
		for i := range 8 {
			g.turn(path, id, nil, fmt.Sprint(i, strings.Repeat(" word", 50)))
		}
		require.Len(g.t, g.last().list(), 15)
		tools := func(words int) doc { return doc{"tools": []doc{{"description": strings.Repeat(" word", words)}}} }
		require.NotEmpty(g.t, g.turn(path, id, tools(600), "a").header.Get("X-Fastpaca-Truncated"))
		require.Less(g.t, strings.Count(string(g.last().raw), "word"), 1000)
		require.Greater(g.t, len(g.last().list()), 1)
		require.Equal(g.t, 422, g.try(path, id, tools(1100), "b").status)
	})
	g.each("usage", func(g *rig, path, id string) {
		for _, stream := range []bool{false, true} {
			id += "-next"
			g.next(func(r *reply) { r.usage = 5000; r.say("b") })
			g.turn(path, id, doc{"stream": stream}, "a")
			require.InDelta(g.t, 5000, g.ok("GET", contextPath(id), nil).body["used_tokens"], 20)
		}
	})
}

func TestBudgetTokensIsAHardLimit(t *testing.T) {
	g := newRig(t, 1)
	question := strings.Repeat("word ", 500)
	for _, path := range protocols {
		res := g.do("POST", path, request(path, nil, question), "X-Fastpaca-Context", "x", "X-Fastpaca-Window", "budget_tokens=50")
		require.Equal(t, 422, res.status, res.text)
		require.Contains(t, res.text, "budget_tokens=50")
	}
	require.Empty(t, g.calls)
	g.turn(chat, "x", nil, question)
}

func TestRequestsWithoutATurn(t *testing.T) {
	g := newRig(t, 1)
	const body = `{"model":"m", "n":2,"store":false,"messages":[{"role":"user","content":"a"}],"seed":12345678901234567890}`
	for _, path := range protocols {
		g.ok("POST", path, body)
		require.Equal(t, body, string(g.last().raw))
	}
	g.next(failWith(200, `{"input_tokens":1}`))
	require.Equal(t, `{"input_tokens":1}`, g.ok("POST", messages+"/count_tokens", body, "X-Fastpaca-Context", "x").text)
	g.next(failWith(200, `{"data":[]}`), failWith(404, `{"type":"error"}`))
	require.Equal(t, `{"data":[]}`, g.ok("GET", "/v1/models?api_key="+adminKey, nil, "Accept", "application/json").text)
	require.Equal(t, 404, g.do("GET", "/v1/models/a%2Fb", nil, "Anthropic-Version", "2023-06-01", "Accept", "application/json").status)
	require.Equal(t, "/v1/models/a%2Fb "+upstreamKey, g.last().URL.EscapedPath()+" "+g.last().Header.Get("X-Api-Key"))

	calls := len(g.calls)
	for name, res := range map[string]result{
		`\"background\"`:    g.try(responses, "x", doc{"background": true}, "a"),
		"WebSocket":         g.do("GET", responses, nil, "Upgrade", "websocket", "Connection", "Upgrade"),
		`\"n\"`:             g.try(chat, "x", doc{"n": 2}, "a"),
		`\"thread\"`:        g.try(messages, "x", doc{"thread": doc{"type": "create"}}, "a"),
		"not valid JSON":    g.do("POST", chat, `{"messages":[{]}`),
		"messages[0]":       g.try(chat, "x", doc{"messages": []int{1}}),
		"role":              g.try(messages, "x", doc{"messages": []doc{{"content": "a"}}}),
		"context id":        g.try(chat, "a/b", nil, "a"),
		"at least one":      g.try(chat, "x", doc{"messages": []doc{}}),
		"at most 900":       g.do("POST", chat, request(chat, nil, make([]string, 901)...), "X-Fastpaca-Context", "x", "X-Fastpaca-History", "append"),
		"exclude":           g.do("POST", responses, doc{"conversation": "x", "previous_response_id": "y"}),
		"X-Fastpaca-Window": g.do("POST", chat, request(chat, nil, "a"), "X-Fastpaca-Context", "x", "X-Fastpaca-Window", "budget=1"),
	} {
		require.Equal(t, 400, res.status, "%s: %s", name, res.text)
		require.Contains(t, res.text, name)
	}
	require.Len(t, g.calls, calls)
	require.Empty(t, g.ok("GET", "/v1/contexts", nil).body["contexts"])
	require.Equal(t, 404, g.do("GET", contextPath("x")+"/turns/k", nil).status, "the leader's calls are internal")
}

func TestAccess(t *testing.T) {
	g := newRig(t, 1)
	token := func(wish doc) *rig { return g.as(g.ok("POST", "/v1/tokens", wish).body["token"].(string)) }
	generate := []string{"generate"}
	g.each("access", func(g *rig, path, id string) {
		require.Equal(g.t, 401, g.as("wrong").try(path, id, nil, "a").status)
		others := token(doc{"contexts": []string{id}, "scopes": []string{"read", "append", "draft", "send", "view"}})
		require.Equal(g.t, 403, others.try(path, id, nil, "a").status)
		listed := token(doc{"contexts": []string{id}, "scopes": generate})
		listed.turn(path, id, streamed, "a")
		listed.turn(path, id, nil, "a", "re: a", "b")
		g.hasHistory(id, "a", "re: a", "b", "re: b")
		require.Equal(g.t, 403, listed.do("GET", contextPath(id)+"/messages", nil).status)
		require.Equal(g.t, 404, listed.try(path, id+"-other", nil, "a").status)

		ann := token(doc{"metadata": doc{"user": "ann"}, "scopes": generate})
		require.Equal(g.t, 404, ann.try(path, id, nil, "a").status)
		ann.turn(path, id+"-ann", nil, "a")
		require.Equal(g.t, doc{"user": "ann"}, g.ok("GET", contextPath(id+"-ann"), nil).body["metadata"])
	})
	ann, bob := token(doc{"metadata": doc{"user": "ann"}, "scopes": generate}), token(doc{"metadata": doc{"user": "bob"}, "scopes": generate})
	first, _ := ann.respond("", "a")
	ann.respond(first, "b")
	forked, _ := ann.respond(first, "c")
	for _, id := range []string{first, forked} {
		ann.ok("GET", responses+"/"+id, nil)
		token(doc{"metadata": doc{"user": "ann"}, "scopes": []string{"read"}}).ok("GET", responses+"/"+id, nil)
		require.Equal(t, 403, ann.do("DELETE", responses+"/"+id, nil).status)
		require.Equal(t, 404, bob.do("GET", responses+"/"+id, nil).status)
		require.Equal(t, 404, bob.do("GET", responses+"/"+id+"/input_items", nil).status)
		require.Equal(t, 400, bob.do("POST", responses, doc{"previous_response_id": id, "input": "x"}).status)
	}
	require.Equal(t, 403, token(doc{"contexts": []string{"x"}, "scopes": generate}).do("POST", responses, doc{"input": "x"}).status)
}
