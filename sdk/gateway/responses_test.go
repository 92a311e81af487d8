package gateway

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// respond continues from a response, or begins a conversation.
func (g *rig) respond(previous, input string) (id, context string) {
	g.t.Helper()
	body := doc{"input": input}
	if previous != "" {
		body["previous_response_id"] = previous
	}
	res := g.ok("POST", responses, body)
	return res.body["id"].(string), res.header.Get("X-Fastpaca-Context")
}

func TestResponses(t *testing.T) {
	g := newRig(t, 1)
	res := g.ok("POST", responses, doc{"conversation": doc{"id": "ü 1"}, "input": "a", "instructions": "Be brief.", "stream": true})
	ids := regexp.MustCompile(`"(resp_[^"]*)"`).FindAllStringSubmatch(res.text, -1)
	require.Len(t, ids, 2)
	require.Equal(t, ids[0], ids[1], "the id is the same in all events")
	require.Equal(t, doc{"input": g.last().body["input"], "instructions": "Be brief.", "store": false, "stream": true}, g.last().body)
	require.NotContains(t, g.ok("GET", contextPath("ü 1")+"/messages", nil).text, "Be brief.")

	first := ids[0][1]
	second, context := g.respond(first, "b")
	require.Equal(t, "ü 1", context)
	got := g.ok("GET", responses+"/"+second, nil).body
	require.Equal(t, []string{"re: b"}, texts(got["output"].([]any)))
	require.Equal(t, []any{second, first, "completed"}, []any{got["id"], got["previous_response_id"], got["status"]})
	list := func(query string) doc { return g.ok("GET", responses+"/"+second+"/input_items"+query, nil).body }
	require.Equal(t, []string{"b", "re: a", "a"}, texts(list("")["data"].([]any)))
	page := list("?order=asc&limit=2")
	require.Equal(t, true, page["has_more"])
	page = list("?order=asc&limit=2&after=" + page["last_id"].(string))
	require.Equal(t, []any{[]string{"b"}, false}, []any{texts(page["data"].([]any)), page["has_more"]})

	for _, body := range []doc{{"conversation": "ü 1"}, {"previous_response_id": second}, {"previous_response_id": first}} {
		body["input"], body["store"] = "unseen", false
		id := g.ok("POST", responses, body).body["id"].(string)
		require.Equal(t, []string{"a", "re: a"}, g.last().texts()[:2])
		require.Equal(t, 404, g.do("GET", responses+"/"+id, nil).status)
	}
	require.Equal(t, []string{"a", "re: a", "unseen"}, g.last().texts())
	g.next(failWith(500, "{}"))
	require.Equal(t, 500, g.do("POST", responses, doc{"previous_response_id": first, "input": "lost"}).status)
	require.Len(t, g.ok("GET", "/v1/contexts", nil).body["contexts"], 1, "neither leaves a fork")

	g.ok("POST", responses, doc{"previous_response_id": second, "input": "x", "store": false, "reasoning": doc{}})
	require.Equal(t, []any{"reasoning.encrypted_content"}, g.last().body["include"])

	third, fork := g.respond(first, "c")
	require.Equal(t, []string{"a", "re: a", "c"}, g.last().texts())
	g.respond(third, "d")
	g.hasHistory(fork, "a", "re: a", "c", "re: c", "d", "re: d")
	g.hasHistory("ü 1", "a", "re: a", "b", "re: b")

	require.Equal(t, true, g.ok("DELETE", responses+"/"+second, nil).body["deleted"])
	g.hasHistory("ü 1", "a", "re: a")
	for _, id := range []string{second, "resp_theirs", "resp_", first[:len(first)-2]} {
		require.Equal(t, 404, g.do("GET", responses+"/"+id, nil).status)
		require.Contains(t, g.do("POST", responses, doc{"previous_response_id": id, "input": "x"}).text, "previous_response_not_found")
	}
	g.ok("DELETE", contextPath("ü 1"), nil)
	require.Equal(t, 404, g.do("GET", responses+"/"+first, nil).status)
}

func TestPurgesReachForks(t *testing.T) {
	g := newRig(t, 1)
	first, root := g.respond("", "a")
	g.ok("DELETE", contextPath(root)+"/messages?seq=1", nil) // so that copies have other seqs
	second, _ := g.respond(first, "secret")
	g.respond(second, "b")
	third, child := g.respond(second, "c")
	g.respond(third, "d")
	_, grandchild := g.respond(third, "e")
	_, sibling := g.respond(first, "f")
	g.ok("PUT", contextPath(child), doc{"metadata": doc{}})
	g.ok("POST", contextPath(child)+"/fork", doc{"id": "own"})

	question := g.ok("GET", contextPath(root)+"/messages?seq=3", nil).body["message"].(doc)["id"].(string)
	g.ok("PUT", contextPath(root)+"/messages/"+question, doc{"message": user("edited")})
	g.ok("POST", contextPath(root)+"/messages/"+question+"/purge", nil)
	g.hasHistory(child, "re: a", "re: secret", "c", "re: c", "d", "re: d")
	g.hasHistory(grandchild, "re: a", "re: secret", "c", "re: c", "e", "re: e")
	g.ok("POST", contextPath(child)+"/messages/purge?seq=4", nil)
	g.hasHistory(grandchild, "re: a", "re: secret", "re: c", "e", "re: e")
	g.hasHistory(sibling, "re: a", "f", "re: f")

	g.ok("POST", contextPath(root)+"/summaries", doc{"through_seq": 2, "if_version": 6, "messages": []doc{user("digest")}})
	_, summarized := g.respond(second, "g")
	require.Contains(t, g.ok("GET", contextPath(summarized)+"/context", nil).text, "digest")
	g.ok("POST", contextPath(root)+"/summaries/purge", nil)
	require.NotContains(t, g.ok("GET", contextPath(summarized)+"/context", nil).text, "digest")

	require.Equal(t, 409, g.do("POST", contextPath(root)+"/purge?if_version=1", nil).status)
	g.ok("POST", contextPath(child)+"/purge", nil)
	require.Nil(t, g.history(grandchild))
	require.NotNil(t, g.history(sibling))
	g.ok("POST", contextPath(root)+"/purge", nil)
	left := g.ok("GET", "/v1/contexts", nil).body["contexts"].([]any)
	require.Len(t, left, 1)
	require.Equal(t, "own", left[0].(doc)["id"], "a fork that a client has made is its own")
}

func TestExpiryReachesForks(t *testing.T) {
	g := newRig(t, 1)
	first, root := g.respond("", "a")
	g.respond(first, "b")
	forked, fork := g.respond(first, "c")
	updated := g.ok("PUT", contextPath(root), doc{"ttl_seconds": 30}).body["updated_at"]
	time.Sleep(400 * time.Millisecond) // more than a hundredth of the TTL
	g.respond(forked, "d")
	require.Greater(t, g.ok("GET", contextPath(root), nil).body["updated_at"], updated, "a turn in the fork keeps the root alive")
	g.ok("PUT", contextPath(root), doc{"ttl_seconds": 1})
	g.eventually(func() bool { return g.history(fork) == nil })
}
