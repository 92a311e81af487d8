package conversations_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/feature/conversations"
)

func TestConversation(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := conversationOn(&node.Rig, `{"metadata":{"topic":"demo"},"items":[`+userItem("Hi.")+`]}`)
		require.Regexp(t, `^conv_[0-9a-f]{48}$`, c.id)
		want := `{"id":"` + c.id + `","object":"conversation","created_at":%d,"metadata":%s}`
		var got struct {
			CreatedAt int64 `json:"created_at"`
		}
		body := c.Want(200, "GET", c.base, "")
		require.NoError(t, json.Unmarshal([]byte(body), &got))
		require.JSONEq(t, fmt.Sprintf(want, got.CreatedAt, `{"topic":"demo"}`), body)
		require.Contains(t, c.Want(200, "GET", "/v1/contexts/"+c.id, ""), `"metadata":{"topic":"demo"}`)
		require.Len(t, c.list("").Data, 1)

		require.JSONEq(t, fmt.Sprintf(want, got.CreatedAt, `{"topic":"demo","user":"u1"}`), c.Want(200, "POST", c.base, `{"metadata":{"user":"u1"}}`))
		c.fails(400, "invalid_metadata", "POST", c.base, `{}`)
		const odd = `{"us\u0065r":"\ud800<&>","a":""}`
		require.Contains(t, c.Want(200, "POST", c.base, `{"metadata":`+odd+`}`), `"\ud800<&>"`, "text stays as it is")
		for _, removal := range []string{`{"user":null,"a":null,"missing":null}`, `null`} {
			require.JSONEq(t, fmt.Sprintf(want, got.CreatedAt, `{"topic":"demo"}`), c.Want(200, "POST", c.base, `{"metadata":`+removal+`}`))
		}

		require.JSONEq(t, `{"id":"`+c.id+`","object":"conversation.deleted","deleted":true}`, c.Want(200, "DELETE", c.base, ""))
		for _, call := range [][3]string{
			{"GET", "", ""}, {"POST", "", `{"metadata":{}}`}, {"DELETE", "", ""}, {"GET", "/items", ""}, {"GET", "/items/x", ""},
			{"GET", "/items?after=x", ""}, {"DELETE", "/items/x", ""}, {"POST", "/items", `{"items":[` + userItem("Hi.") + `]}`},
		} {
			c.fails(404, "conversation_not_found", call[0], c.base+call[1], call[2])
			c.fails(404, "conversation_not_found", call[0], "/v1/conversations/none"+call[1], call[2])
		}
		require.Contains(t, c.Want(200, "GET", "/v1/contexts/"+c.id+"/messages", ""), "Hi.", "its items are not deleted")
	})
}

func TestConversationItems(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := conversationOn(&node.Rig, ``)
		require.Empty(t, c.list("").Data)
		added := c.add(userItem("Is the A-19 in stock?"),
			`{"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"x"}`,
			`{"type":"function_call","call_id":"call_1","name":"lookup","arguments":"{}"}`,
			`{"type":"function_call_output","call_id":"call_1","output":"17"}`,
			`{"id":null,"type":"message","role":"assistant","status":"incomplete","content":"Yes."}`)
		require.False(t, added.HasMore)
		all := c.list("?order=asc")
		require.Equal(t, added, all)
		for i, prefix := range []string{"msg_", "rs_1", "fc_", "fco_", "msg_"} {
			id := all.Data[i]["id"].(string)
			require.True(t, strings.HasPrefix(id, prefix), id)
			var item map[string]any
			require.NoError(t, json.Unmarshal([]byte(c.Want(200, "GET", c.base+"/items/"+id+"?include[]=reasoning.encrypted_content", "")), &item))
			require.Equal(t, all.Data[i], item)
		}
		delete(all.Data[0], "id")
		require.Equal(t, map[string]any{"type": "message", "status": "completed", "role": "user",
			"content": []any{map[string]any{"type": "input_text", "text": "Is the A-19 in stock?"}}}, all.Data[0])
		require.Equal(t, "incomplete", all.Data[4]["status"])
		require.Equal(t, []any{map[string]any{"type": "output_text", "text": "Yes.", "annotations": []any{}}}, all.Data[4]["content"])

		// The window of the same conversation, for any provider.
		require.Contains(t, c.Want(200, "GET", "/v1/contexts/"+c.id+"/context?format=responses", ""), `"arguments":"{}"`)
		require.Contains(t, c.Want(200, "GET", "/v1/contexts/"+c.id+"/context?format=anthropic", ""), `"tool_result"`)

		// The packages write lists so.
		require.Empty(t, c.Do("GET", c.base+"/items?include%5B%5D=a&include[]=b", "").Header.Get("X-Fastpaca-Ignored"))

		// An item with an id of its own is there once.
		c.add(`{"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"x"}`)
		require.Len(t, c.list("").Data, 5)
		// Python's Agents SDK gives all items of other providers' models the same one.
		fake := `{"id":"__fake_id__","type":"message","role":"assistant","status":"completed","content":[{"type":"output_text","text":"Hi.","annotations":[]}]}`
		c.add(fake, fake)
		c.add(fake)
		require.Len(t, c.list("").Data, 8)
	})
}

func TestConversationPages(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := conversationOn(&node.Rig, ``)
		var want []string
		for i := range 3 {
			var batch []string
			for j := range 15 {
				want = append(want, fmt.Sprint(i*15+j))
				batch = append(batch, userItem(want[len(want)-1]))
			}
			c.add(batch...)
		}
		walk := func(query string, seen func(item map[string]any)) (sizes []int) {
			after := ""
			for {
				p := c.list(query + after)
				sizes = append(sizes, len(p.Data))
				for _, item := range p.Data {
					seen(item)
				}
				if !p.HasMore {
					return sizes
				}
				after = "&after=" + *p.LastID
			}
		}
		var got []string
		gather := func(item map[string]any) { got = append(got, textOf(item)) }
		require.Equal(t, []int{15, 15, 15}, walk("?order=asc&limit=15", gather))
		require.Equal(t, want, got)
		got = nil
		require.Equal(t, []int{20, 20, 5}, walk("?x", gather)) // the newest first
		require.Equal(t, "44", got[0])
		require.Equal(t, "0", got[44])

		// An edit of the context changes neither the order nor where a page goes on.
		id := c.list("?order=asc&limit=1").Data[0]["id"].(string)
		c.Want(200, "PUT", "/v1/contexts/"+c.id+"/messages/"+id, `{"message":{"role":"user","content":"zero"}}`)
		p := c.list("?order=asc&limit=1")
		require.Equal(t, "zero", textOf(p.Data[0]))
		require.Equal(t, "1", textOf(c.list("?order=asc&limit=1&after=" + *p.LastID).Data[0]))

		// Programs delete each item as they walk.
		for _, query := range []string{"?order=asc&limit=10", "?x"} {
			c.add(userItem("a"), userItem("b"))
			walk(query, func(item map[string]any) {
				require.Contains(t, c.Want(200, "DELETE", c.base+"/items/"+item["id"].(string), ""), `"object":"conversation"`)
			})
			require.Empty(t, c.list("").Data)
		}
	})
}

// TestConversationOfOtherMessages: a context that was written through this server's own API.
func TestConversationOfOtherMessages(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := conversationOn(&node.Rig, ``)
		c.Want(201, "POST", "/v1/contexts/"+c.id+"/messages", `{"messages":[
		{"role":"user","parts":[{"type":"text","text":"One."}]},
		{"id":"m2","role":"assistant","content":[{"type":"text","text":"Two."},{"type":"tool_use","id":"c1","name":"f","input":{}}]},
		{"role":"user","content":"Three."}]}`)
		p := c.list("?order=asc")
		require.Equal(t, []string{"One.", "Two.", "Three."}, []string{textOf(p.Data[0]), textOf(p.Data[1]), textOf(p.Data[2])})
		require.Equal(t, "m2", p.Data[1]["id"])
		first := p.Data[0]["id"].(string)
		require.Equal(t, "m2", c.list("?order=asc&after=" + first).Data[0]["id"])
		c.Want(200, "GET", c.base+"/items/"+first, "")
		c.Want(200, "DELETE", c.base+"/items/"+first, "")
		c.fails(404, "item_not_found", "GET", c.base+"/items/"+first, "")
		require.Equal(t, "m2", c.list("?order=asc&after=" + first).Data[0]["id"])
	})
}

func TestConversationRefuses(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := conversationOn(&node.Rig, ``)
		many := strings.Repeat(userItem("x")+",", conversations.MaxItems) + userItem("x")
		long := strings.Repeat("x", 513)
		for _, bad := range []struct{ code, method, path, body string }{
			{"invalid_message", "POST", c.base + "/items", ``},
			{"invalid_message", "POST", c.base + "/items", `{"items":[]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":{}}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[1]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[{}]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[{"type":1}]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[{"role":5,"content":"x"}]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[{"id":1,"role":"user","content":"x"}]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[{"type":"item_reference","id":"msg_a"}]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[{"id":"msg_a","role":"user","content":"x"},{"id":"msg_a","role":"user","content":"x"}]}`},
			{"invalid_message", "POST", c.base + "/items", `{"items":[` + many + `]}`},
			{"invalid_message", "POST", "/v1/conversations", `{"items":[` + many + `]}`},
			{"invalid_json", "POST", c.base + "/items", `{"items":[`},
			{"invalid_json", "POST", "/v1/conversations", `{`},
			{"invalid_metadata", "POST", "/v1/conversations", `{"metadata":{"a":1}}`},
			{"invalid_metadata", "POST", "/v1/conversations", `{"metadata":{"a":null}}`},
			{"invalid_json", "POST", "/v1/conversations", `[]`},
			{"invalid_metadata", "POST", c.base, `{"metadata":{"a":"` + long + `"}}`},
			{"invalid_query", "GET", c.base + "/items?limit=0", ``},
			{"invalid_query", "GET", c.base + "/items?order=up", ``},
		} {
			c.fails(400, bad.code, bad.method, bad.path, bad.body)
		}
		c.fails(404, "item_not_found", "GET", c.base+"/items/msg_1", "")
		c.fails(404, "item_not_found", "GET", c.base+"/items?after=msg_1", "")
		c.fails(404, "item_not_found", "DELETE", c.base+"/items/msg_1", "")
		c.fails(405, "method_not_allowed", "GET", "/v1/conversations", "")
		require.Empty(t, c.list("").Data)
	})
}

// TestConversationItemsAreRepeated: with a key, a repeated request has the same items.
func TestConversationItemsAreRepeated(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		c := conversationOn(&node.Rig, ``)
		body := `{"items":[` + userItem("Hi.") + `]}`
		first := c.Want(200, "POST", c.base+"/items", body, "Idempotency-Key", "k1")
		require.Equal(t, first, c.Want(200, "POST", c.base+"/items", body, "Idempotency-Key", "k1"))
		require.Len(t, c.list("").Data, 1)
		a := c.fails(409, "idempotency_key_reused", "POST", c.base+"/items", `{"items":[`+userItem("Ho.")+`]}`, "Idempotency-Key", "k1")
		require.Equal(t, "false", a.Header.Get("X-Should-Retry"))
	})
}

func TestConversationsWantTheKey(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		g := &node.Rig
		g.Key = ""
		c := &conversationRig{g, "", ""}
		c.fails(401, "unauthorized", "POST", "/v1/conversations", "")
		g.Key = testnode.AdminKey
		g.Want(200, "POST", "/v1/conversations", `{"items":[`+userItem("Hi.")+`],"metadata":{"a":"b"}}`)
	})
}

// TestDeletedItemIsAddedAgain: adding an item is explicit, unlike saving a whole chat.
func TestDeletedItemIsAddedAgain(t *testing.T) {
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		item := `{"id":"msg_a","role":"user","content":"One."}`
		c := conversationOn(&node.Rig, `{"items":[`+item+`,`+userItem("Two.")+`]}`)
		c.Want(200, "DELETE", c.base+"/items/msg_a", "")
		c.add(item)
		c.add(item)
		p := c.list("?order=asc")
		require.Len(t, p.Data, 2)
		require.Equal(t, "One.", textOf(p.Data[1]))
	})
}
