package fork_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// TestForkCopiesTheLiveView: an edited chat with tool calls, up to a message named by id or seq.
func TestForkCopiesTheLiveView(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := newChat(node)
		c.Want(200, "PUT", c.base, `{"token_budget":5000,"token_estimator":"chars:3","policy":{"strategy":"manual"},"metadata":{"user":"u1","forked_from":"x"}}`)
		c.Want(201, "POST", c.base+"/messages", `{"messages":[`+msg("q1", "user", "Hi.")+`,`+msg("a1", "assistant", "What?")+`,`+msg("q2", "user", "Stock?")+`,
		{"id":"t1","role":"assistant","parts":[{"type":"tool_call","id":"c1","name":"lookup","payload":{"sku":"A"}}]},
		{"id":"t2","role":"tool","parts":[{"type":"tool_result","id":"c1","output":"17"}]},`+msg("a2", "assistant", "17.")+`]}`)
		c.Want(200, "PUT", c.base+"/messages/a1", `{"message":`+msg("a1", "assistant", "Hello.")+`}`)
		c.Want(200, "DELETE", c.base+"/messages/q1", "")
		all := c.said("chat")
		require.Len(t, all, 5)

		text := c.fork("chat", `{"id":"new","through":"t2"}`)
		require.Equal(t, all[:4], c.said("new"))
		var made map[string]any
		require.NoError(t, json.Unmarshal([]byte(text), &made))
		require.Equal(t, map[string]any{"user": "u1", "forked_from": "chat", "forked_through_seq": 5.0}, made["metadata"])
		require.Equal(t, []any{5000.0, "chars:3", 4.0}, []any{made["token_budget"], made["token_estimator"], made["last_seq"]})
		require.Equal(t, "manual", made["policy"].(map[string]any)["strategy"])
		require.JSONEq(t, text, c.fork("chat", `{"id":"new","through":"t2"}`), "repeated")
		require.JSONEq(t, text, c.fork("chat", `{"id":"new"}`), "repeated")

		c.fork("chat", `{"id":"moved","through_seq":7,"metadata":{"b":1}}`)
		require.Equal(t, all[:1], c.said("moved"), "the message that took an older one's place stands there")
		require.Contains(t, c.Want(200, "GET", "/v1/contexts/moved", ""), `"metadata":{"user":"u1","b":1,"forked_from":"chat","forked_through_seq":2}`)
		c.fork("chat", `{"id":"all"}`)
		require.Equal(t, all, c.said("all"))
		require.Contains(t, c.Want(200, "GET", "/v1/contexts?metadata[forked_from]=chat&order=id", ""), `{"id":"all"`)

		// Both go on by themselves, and a deleted source can be copied, too.
		c.Want(201, "POST", "/v1/contexts/new/messages", `{"message":`+msg("z", "user", "Z")+`}`)
		require.Equal(t, all, c.said("chat"))
		c.Want(204, "DELETE", c.base, "")
		require.Contains(t, c.fork("chat", `{"id":"late"}`), `"status":"active"`)
		require.Equal(t, all, c.said("late"))
		c.Want(201, "PUT", "/v1/contexts/none", "")
		c.fork("none", `{"id":"empty"}`)
		require.Empty(t, c.said("empty"))
	})
}

func TestForkRefuses(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := newChat(node)
		c.Want(201, "POST", c.base+"/messages", `{"messages":[`+msg("1", "user", "1")+`,`+msg("2", "user", "2")+`]}`)
		c.Want(200, "DELETE", c.base+"/messages/1", "")
		c.Want(201, "PUT", "/v1/contexts/other", "")
		c.fork("chat", `{"id":"copy"}`)
		c.fork("chat", `{"id":"gone"}`)
		c.Want(204, "DELETE", "/v1/contexts/gone", "")
		path := c.base + "/fork"
		c.Want(201, "PUT", "/v1/contexts/own", `{"metadata":{"forked_from":"chat"}}`)
		for _, r := range []struct {
			status     int
			code, body string
		}{
			{400, "invalid_json", ``},
			{400, "invalid_context_config", `{}`},
			{400, "invalid_context_config", `{"id":""}`},
			{400, "invalid_context_config", `{"id":7}`},
			{400, "invalid_context_config", `{"id":"n","through":"2","through_seq":2}`},
			{400, "invalid_context_config", `{"id":"n","through_seq":0}`},
			{400, "invalid_context_id", `{"id":"a/b"}`},
			{400, "invalid_context_id", `{"id":"` + strings.Repeat("x", 256) + `"}`},
			{400, "invalid_metadata", `{"id":"n","metadata":[]}`},
			{400, "invalid_metadata", `{"id":"n","metadata":{"a":1,"fork\u005fcopying":1}}`},
			{404, "message_not_found", `{"id":"n","through":"1"}`},
			{404, "message_not_found", `{"id":"n","through":"%2f ü?"}`},
			{404, "message_not_found", `{"id":"n","through_seq":1}`},
			{404, "message_not_found", `{"id":"n","through_seq":3}`},
			{409, "conflict", `{"id":"other"}`},
			{409, "conflict", `{"id":"chat"}`},
			{409, "conflict", `{"id":"own"}`},
			{409, "context_tombstoned", `{"id":"gone"}`},
		} {
			c.Rejected(r.status, r.code, "POST", path, r.body)
		}
		c.Rejected(404, "context_not_found", "GET", "/v1/contexts/n", "")
		c.Rejected(404, "context_not_found", "POST", "/v1/contexts/nobody/fork", `{"id":"n"}`)
		c.Want(201, "POST", c.base+"/messages", `{"message":`+msg("3", "user", "3")+`}`)
		c.Rejected(409, "conflict", "POST", path, `{"id":"copy","through":"3"}`)
		require.Equal(t, "thorugh", c.Do("POST", path, `{"id":"copy","thorugh":"3"}`).Header.Get("X-Fastpaca-Ignored"))
	})
}

// TestForkTakesTheSummary where it stands for copied messages alone.
func TestForkTakesTheSummary(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := newChat(node)
		c.Want(200, "PUT", c.base, `{"policy":{"strategy":"manual"}}`)
		c.Want(201, "POST", c.base+"/messages", `{"messages":[`+msg("1", "user", "1")+`,`+msg("2", "assistant", "2")+`,`+msg("3", "user", "3")+`,`+msg("4", "assistant", "4")+`]}`)
		c.Want(200, "DELETE", c.base+"/messages/1", "")
		c.Want(200, "POST", c.base+"/summaries", `{"through_seq":3,"messages":[`+msg("s", "user", "So far.")+`]}`)
		window := func(id string) []string { return texts(c.Want(200, "GET", "/v1/contexts/"+id+"/context", "")) }
		require.Equal(t, []string{"So far.", "3", "4"}, window("chat"))
		c.fork("chat", `{"id":"all"}`)
		require.Equal(t, []string{"So far.", "3", "4"}, window("all"))
		require.Contains(t, c.Want(200, "GET", "/v1/contexts/all/context", ""), `{"type":"summary","from_seq":1,"to_seq":2}`)
		c.fork("chat", `{"id":"before","through":"2"}`)
		require.Equal(t, []string{"2"}, window("before"))
	})
}

func TestForkMergesMetadata(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		g := newChat(node)
		g.Want(201, "PUT", "/v1/contexts/c", `{"metadata":{"user":"u7","title":"a","old":1}}`)
		require.Contains(t, g.fork("c", `{"id":"d","metadata":{"title":"x","title":"b","old":null}}`),
			`"metadata":{"user":"u7","title":"b","forked_from":"c",`)
		require.Contains(t, g.fork("c", `{"id":"e","merge_metadata":{"b":2,"old":null},"metadata":{"title":null,"b":1}}`),
			`"metadata":{"user":"u7","b":2,"forked_from":"c",`)
		g.Rejected(400, "invalid_metadata", "POST", "/v1/contexts/c/fork", `{"id":"f","merge_metadata":true}`)
		g.Rejected(400, "invalid_metadata", "POST", "/v1/contexts/c/fork", `{"id":"f","merge_metadata":{"forked_from":"x"}}`)
	})
}

// TestForkHasTheWindowOfItsSource after compactions and summaries, also where the budget hides one.
func TestForkHasTheWindowOfItsSource(t *testing.T) {
	say := func(id, text string) [2]string {
		return [2]string{"/messages", `{"message":` + msg(id, "user", text) + `}`}
	}
	clear := [2]string{"/compact", `{"replacement":[]}`}
	summary := func(seq int) [2]string {
		return [2]string{"/summaries", `{"through_seq":` + strconv.Itoa(seq) + `,"messages":[` + msg("s", "user", "So far.") + `]}`}
	}
	for name, c := range map[string]struct {
		steps   [][2]string
		through string
		want    []string
	}{
		"hidden-summary":  {[][2]string{say("1", "1"), say("2", "2"), summary(2), say("3", strings.Repeat("x", 2000))}, "", []string{"So far.", "2", strings.Repeat("x", 2000)}},
		"cleared":         {[][2]string{say("1", "1"), say("2", "2"), clear}, "", nil},
		"cleared-then-on": {[][2]string{say("1", "1"), clear, say("2", "2"), say("3", "3")}, "", []string{"2", "3"}},
		"cleared-twice":   {[][2]string{say("1", "1"), clear, say("2", "2"), clear, say("3", "3")}, "", []string{"3"}},
		"before-clearing": {[][2]string{say("1", "1"), say("2", "2"), clear, say("3", "3")}, "1", []string{"1"}},
		"then-summary":    {[][2]string{say("1", "1"), clear, say("2", "2"), say("3", "3"), summary(3), say("4", "4")}, "", []string{"So far.", "3", "4"}},
	} {
		t.Run(name, func(t *testing.T) {
			testnode.WithNode(t, map[string]string{"FASTPACA_TOKEN_ESTIMATOR": "chars:4"}, func(t *testing.T, node *testnode.Cluster) {
				g := newChat(node)
				g.Want(201, "PUT", "/v1/contexts/c", `{"token_budget":100,"policy":{"strategy":"manual"}}`)
				for _, step := range c.steps {
					a := g.Do("POST", "/v1/contexts/c"+step[0], step[1])
					require.Less(t, a.Status, 300, a.Text)
				}
				if c.through == "" {
					g.fork("c", `{"id":"d"}`)
					require.Equal(t, g.said("c"), g.said("d"))
				} else {
					g.fork("c", `{"id":"d","through":"`+c.through+`"}`)
				}
				require.Equal(t, fmt.Sprint(c.want), fmt.Sprint(texts(g.Want(200, "GET", "/v1/contexts/d/context?scope=all", ""))))
			})
		})
	}
}

func TestForkOmitsStaleThinking(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := newChat(node)
		exchange := func(n int) {
			id := strconv.Itoa(n)
			c.Want(201, "POST", c.base+"/messages", `{"messages":[`+msg("q"+id, "user", "Stock?")+`,{"id":"a`+id+`","role":"assistant",
			"content":[{"type":"thinking","thinking":"Hm.","signature":"sig`+id+`"},{"type":"text","text":"Yes."}]}]}`)
		}
		signatures := func(id string) []string {
			return regexp.MustCompile(`sig\d`).FindAllString(c.Want(200, "GET", "/v1/contexts/"+id+"/context?format=anthropic", ""), -1)
		}
		for n := 1; n <= 4; n++ {
			exchange(n)
		}
		c.fork("chat", `{"id":"whole"}`)
		require.Len(t, signatures("whole"), 4)

		c.Want(200, "DELETE", c.base+"/messages/a2", "")
		c.Want(200, "PUT", c.base+"/messages/q3", `{"message":`+msg("q3", "user", "Price?")+`}`)
		exchange(5)
		require.Equal(t, []string{"sig1", "sig5"}, signatures("chat"))
		c.fork("chat", `{"id":"all"}`)
		require.Equal(t, []string{"sig1", "sig5"}, signatures("all"))

		c.fork("chat", `{"id":"part","through":"a3"}`)
		c.base = "/v1/contexts/part"
		exchange(6)
		require.Equal(t, []string{"sig1", "sig6"}, signatures("part"))

		c.Want(400, "POST", c.base+"/import", `{"context":{"last_seq":7,"stale_thinking":[2,8]}}`)
	})
}

func TestForkThroughAMessageWithItsOwnSeqField(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := newChat(node)
		c.Want(201, "POST", c.base+"/messages", `{"messages":[{"id":"1","role":"user","content":"1","Seq":3},`+msg("2", "assistant", "2")+`,`+msg("3", "user", "3")+`]}`)
		c.fork("chat", `{"id":"new","through":"1"}`)
		require.Equal(t, c.said("chat")[:1], c.said("new"))
	})
}
