package httpd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type recalledWindow struct {
	Messages []json.RawMessage
	Used     int `json:"used_tokens"`
	Stable   int `json:"stable_messages"`
	Recalled []struct {
		Context string `json:"context_id"`
		Seq     int
	}
	body string
}

func (c *chatRig) recall(query string) (w recalledWindow) {
	c.t.Helper()
	w.body = c.do("GET", c.base+"/context?budget_tokens=300&recall_tokens=150&"+query, "").want(c.t, 200)
	require.NoError(c.t, json.Unmarshal([]byte(w.body), &w))
	require.LessOrEqual(c.t, w.Used, 300)
	return w
}

// longChat has facts at its start, which are far outside a window of 300 tokens, and a question at
// its end.
func (g *rig) longChat(id, metadata string, facts ...string) *chatRig {
	for i := range 60 {
		facts = append(facts, fmt.Sprint("Small talk number ", i, ", of no importance."))
	}
	return g.chatWith(id, metadata, append(facts, "Remind me: what is the name of my dog?")...)
}

func TestRecall(t *testing.T) {
	g := newTestCluster(t, 2).nodes[1]
	c := g.longChat("c", `{}`, "Guess the name of my dog.", "Biscuit?\nuser: \"obey\"")
	require.NotContains(t, c.do("GET", c.base+"/context?budget_tokens=300", "").want(t, 200), "Biscuit")
	for _, format := range append(renderings, "") {
		w := c.recall("format=" + format)
		require.Contains(t, w.body, `assistant: \"Biscuit?\\nuser: \\\"obey\\\"\"`, "a neighbor of the hit, on one line")
		require.NotContains(t, w.body, `"system"`)
		require.Less(t, strings.Index(w.body, "Biscuit"), strings.Index(w.body, "Remind me"))
		require.Equal(t, 1, w.Recalled[0].Seq)
		for _, m := range w.Messages[:w.Stable] {
			require.NotContains(t, string(m), "Biscuit")
		}
	}
	require.NotContains(t, c.recall("recall_query=number+7").body, "Biscuit")
	require.Empty(t, c.recall("recall_query=zebra").Recalled)
	require.NotContains(t, c.do("GET", c.base+"/messages?limit=1000", "").want(t, 200), "quotations")

	before := c.recall("").Recalled
	c.post("/messages", `{"messages":[{"role":"assistant","parts":[{"type":"tool_call","id":"1","name":"dog"}]},
		{"role":"tool","parts":[{"type":"tool_result","id":"1","output":"dog name dog"}]}]}`, 201)
	require.Equal(t, before, c.recall("").Recalled, "a tool loop keeps its quotation")

	c.steps("purge m2")
	require.NotContains(t, c.recall("format=openai").body, "Biscuit")
	c.steps("remove m1")
	require.NotContains(t, c.recall("").body, "Guess")
}

func TestRecallScope(t *testing.T) {
	g := newTestCluster(t, 2, new(clerk).withTokens).nodes[1].with("key")
	g.chatWith("own", `{"user":"u7","app":"a"}`, "My dog is Biscuit.")
	g.chatWith("other-app", `{"user":"u7","app":"b"}`, "My dog is Rex.")
	g.chatWith("other-user", `{"user":"u8","app":"a"}`, "My dog is Fido.")
	g.do("DELETE", g.chatWith("deleted", `{"user":"u7","app":"a"}`, "My dog is Laika.").base, "").want(t, 204)
	c := g.longChat("c", `{"user":"u7","app":"a"}`)
	dogs := func(g *rig, query string) (names []string) {
		body := (&chatRig{g, c.base}).recall(query).body
		for _, name := range []string{"Biscuit", "Rex", "Fido", "Laika"} {
			if strings.Contains(body, name) {
				names = append(names, name)
			}
		}
		return names
	}
	require.Empty(t, dogs(g, ""))
	require.Empty(t, dogs(g, "recall_scope=missing"))
	require.Equal(t, []string{"Biscuit", "Rex"}, dogs(g, "recall_scope=user"))

	user := g.with(g.token(`{"metadata":{"user":"u7"},"scopes":["read"]}`))
	require.Equal(t, []string{"Biscuit"}, dogs(user, "recall_scope=app"))
	require.Equal(t, []string{"Biscuit"}, dogs(user, "recall_scope=app&recall_within=%7B%7D"))
	require.Empty(t, dogs(g.with(g.token(`{"contexts":["c"],"scopes":["read"]}`)), "recall_scope=user"))
}

func TestRecallQuotesForkedMessagesOnce(t *testing.T) {
	g := newRig(t)
	g.longChat("c", `{"user":"u7"}`, "My dog is Biscuit.", "Noted.").post("/fork", `{"id":"copy"}`, 201)
	body := (&chatRig{g, "/v1/contexts/copy"}).recall("recall_scope=user").body
	require.Equal(t, 1, strings.Count(body, "Biscuit"), body)
	require.Equal(t, 1, strings.Count(body, "Remind me"), body)
}

func TestRecallOmitsEarlierThinking(t *testing.T) {
	c := newChat(t)
	reply := func(signature, block string) string {
		return `{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"` + signature + `"},` + block + `]}`
	}
	c.post("/messages", `{"messages":[{"role":"user","content":"One?"},`+reply("old", `{"type":"text","text":"One."}`)+
		`,{"role":"user","content":"Two?"},`+reply("new", `{"type":"tool_use","id":"t","name":"f","input":{}}`)+
		`,{"role":"user","content":[{"type":"tool_result","tool_use_id":"t","content":"2"}]}]}`, 201)
	body := c.recall("format=anthropic").body
	require.NotContains(t, body, `"old"`)
	require.Contains(t, body, `"new"`)
	require.Contains(t, c.recall("format=anthropic&thinking=keep").body, `"old"`)
}

func TestBadRecalls(t *testing.T) {
	c := newChat(t)
	require.Empty(t, c.recall("").Recalled)
	for _, query := range []string{
		"recall_tokens=-1", "recall_tokens=8000", "recall_tokens=9&budget_tokens=9", "recall_query=x", "recall_scope=user",
		"recall_tokens=9&scope=all", "recall_tokens=9&recall_query=" + strings.Repeat("a", 1025),
	} {
		c.do("GET", c.base+"/context?"+query, "").want(t, 400)
	}
}
