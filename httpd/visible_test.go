package httpd

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/conversations"
	"github.com/fastpaca/context-store/feature/mcp"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// messageShapes are the shapes of docs/messages.md and docs/langgraph.md. A message that the scope
// view must not show has the text HIDDEN, and any other one SHOWN.
// The record of a turn is HIDDEN too.
var messageShapes = []string{
	`{"role":"system","content":"HIDDEN"}`,
	`{"role":"developer","content":[{"type":"input_text","text":"HIDDEN"}],"type":"message"}`,
	`{"role":"SYSTEM","parts":[{"type":"text","text":"HIDDEN"}]}`,
	`{"role":"system","parts":[{"text":"HIDDEN"}]}`,
	`{"role":"system","content":[{"text":"HIDDEN"}]}`,
	`{"type":"additional_tools","role":"developer","tools":[{"type":"function","name":"HIDDEN"}]}`,
	`{"type":"system","data":{"content":"HIDDEN"}}`,
	`{"type":"system","content":"HIDDEN","additional_kwargs":{}}`,
	`{"type":"chat","data":{"role":"system","content":"HIDDEN"}}`,
	`{"lc":1,"type":"constructor","id":["langchain","schema","messages","SystemMessage"],"kwargs":{"content":"HIDDEN"}}`,
	`{"lc":1,"type":"constructor","id":["langchain_core","messages","SystemMessageChunk"],"kwargs":{"content":"HIDDEN"}}`,
	`{"role":"langgraph","token_count":0,"parts":[{"type":"json","data":"HIDDEN"}]}`,
	`{"role":"scratchpad","content":"HIDDEN"}`,
	`{"role":"scratchpad","parts":[{"type":"tool_call","id":"c0","name":"HIDDEN","arguments":{}}]}`,
	`{"type":"mcp_list_tools","server_label":"s","tools":[{"name":"HIDDEN"}]}`,
	`{"type":"compaction","encrypted_content":"HIDDEN"}`,

	`{"role":"user","content":"SHOWN"}`,
	`{"role":"human","parts":[{"type":"text","text":"SHOWN"}]}`,
	`{"role":"model","parts":[{"text":"SHOWN"}]}`,
	`{"role":"assistant","content":"SHOWN","thinking":"Hm."}`,
	`{"role":"assistant","content":"SHOWN","metadata":{"fastpaca_turn":{"model":"HIDDEN","sent":[[1,1]]}}}`,
	`{"role":"assistant","content":null,"tool_calls":[{"id":"c1","type":"function","function":{"name":"SHOWN","arguments":"{}"}}]}`,
	`{"role":"tool","tool_call_id":"c1","content":"SHOWN"}`,
	`{"type":"reasoning","summary":[{"type":"summary_text","text":"SHOWN"}]}`,
	`{"type":"function_call","call_id":"c2","name":"SHOWN","arguments":"{}"}`,
	`{"type":"function_call_output","call_id":"c2","output":"SHOWN"}`,
	`{"type":"function_call_result","callId":"c2","name":"f","output":{"type":"text","text":"SHOWN"}}`,
	`{"type":"web_search_call","status":"completed","action":{"type":"search","query":"SHOWN"}}`,
	`{"type":"ai","data":{"content":"SHOWN"}}`,
	`{"lc":1,"type":"constructor","id":["langchain","schema","messages","HumanMessage"],"kwargs":{"content":"SHOWN"}}`,
}

// parameterSamples has values for each parameter of a route that the scope view may call.
var parameterSamples = map[string][]string{
	"updated_before": {"2999-01-01"},
	"format":         {"openai", "ai-sdk"},
	"fold":           {"true"},
	"small":          {"true"},
	"after":          {"msg_seq_1", "gone", "2001-01-01"}, "all": {"true"}, "before_seq": {"3", "1000"}, "blocks": {"true"},
	"context": {"c"}, "cursor": {"0"}, "drafts": {"true"}, "incarnation": {"true"},
	"edits": {"true"}, "from_seq": {"1", "-100"}, "include": {"reasoning.encrypted_content"}, "include_messages": {"true", "false"},
	"limit": {"1", "100"}, "metadata": {"x"}, "needs_compaction": {"true"}, "offset": {"1"}, "order": {"asc", "desc", "id"},
	"prefix": {"c"}, "q": {"hidden", "hid*"}, "seq": {"1", "12"}, "stale_thinking": {"true"}, "state": {"true"},
	"status": {"active", "tombstoned"}, "steps": {"true"}, "view": {"live"}, "before": {"2999-01-01"}, "per_context": {"100"},
}

// queriesOf returns the empty query, and each sample of each parameter of an operation, alone and
// with each sample of another one.
func queriesOf(t *testing.T, op *operation) []string {
	queries := []string{""}
	for _, name := range op.query {
		require.NotEmpty(t, parameterSamples[name], "add values of the parameter %s to parameterSamples", name)
		for _, earlier := range queries {
			if strings.Count(earlier, "&") == 2 {
				continue
			}
			for _, value := range parameterSamples[name] {
				queries = append(queries, earlier+"&"+name+"="+value)
			}
		}
	}
	return queries
}

// appendShapes fills the context c with messageShapes, a removed and a replaced message, and a
// compaction. Its last message is END. It returns the ids of the messages.
func appendShapes(back *rig) (ids []string) {
	const base = "/v1/contexts/c"
	var all []string
	for i, shape := range messageShapes {
		ids = append(ids, "msg_seq_"+itoa(i+1))
		if !strings.Contains(shape, `"lc":1`) { // there the id is the class
			ids = append(ids, "m"+itoa(i))
			shape = `{"id":"m` + itoa(i) + `",` + shape[1:]
		}
		all = append(all, shape)
	}
	all = append(all, apiclient.Message("gone", "user", "HIDDEN"), apiclient.Message("edited", "user", "HIDDEN"))
	back.ok(201, "POST", base+"/messages?create=true", `{"context":{"metadata":{"user":"u7"}},"messages":[`+strings.Join(all, ",")+`]}`)
	back.ok(200, "DELETE", base+"/messages/gone", "")
	back.ok(200, "PUT", base+"/messages/edited", `{"message":`+apiclient.Message("edited", "user", "Edited.")+`}`)
	back.ok(200, "POST", base+"/compact", `{"replacement":[`+apiclient.Message("prompt", "system", "HIDDEN")+`,`+apiclient.Message("summary", "user", "HIDDEN")+`]}`)
	back.ok(201, "POST", base+"/messages", `{"message":`+apiclient.Message("end", "user", "END")+`}`)
	return append(ids, "gone", "edited", "prompt", "summary")
}

// TestEveryRouteWithTheScopeView reads every message shape through each route and parameter that
// the route table opens to the scope view.
func TestEveryRouteWithTheScopeView(t *testing.T) {
	suite.Sequential(t)
	features := append(conversations.Routes(), mcp.Routes("test")...)
	shown := strings.Count(strings.Join(messageShapes, ""), "SHOWN")
	for node, kind := range []string{"leader", "follower", "relay"} {
		cluster := newTestCluster(t, 3, new(clerk).withTokens, func(c *Config) { c.Routes = features })
		cluster.routes[2].Streams.From.Store(1)
		g := cluster.nodes[node]
		ids := appendShapes(g.with("key"))
		page := g.with(g.token(`{"metadata":{"user":"u7"},"scopes":["view"]}`))
		for _, op := range allOperations(features) {
			if op.method != "GET" || op.scopes&access.View == 0 || op.route == routeOpenAPI {
				continue
			}
			if kind != "follower" && !op.stream {
				continue // only streams take another way on each kind of node
			}
			names := []string{""}
			if op.route == routeMessage || op.route == routeItem {
				names = ids
			}
			for _, name := range names {
				for _, query := range queriesOf(t, &op) {
					require.NotContains(t, page.readAll(&op, name, query), "HIDDEN", "%s %s?%s on a %s", op.route, name, query, kind)
				}
			}
		}
		for seq := range len(messageShapes) + 3 {
			require.NotContains(t, page.do("GET", "/v1/contexts/c/messages?seq="+itoa(seq+1), "").body, "HIDDEN")
			require.NotContains(t, page.client().CallMCP("read", fmt.Sprintf(`{"context_id":"c","seq":%d}`, seq+1)), "HIDDEN")
		}
		require.NotContains(t, page.client().CallMCP("search", `{"query":"hidden"}`), "HIDDEN")

		for _, path := range []string{"/v1/contexts/c/messages", "/v1/contexts/c/tail", "/v1/conversations/c/items?limit=100"} {
			require.Equal(t, shown, strings.Count(page.ok(200, "GET", path, ""), "SHOWN"), path)
		}
		require.Equal(t, shown, strings.Count(page.client().Follow("/v1/contexts/c/events?cursor=0")("END"), "SHOWN"))
		// The edited message has a late seq, but is read at its position.
		edited := page.client().CallMCP("read", fmt.Sprintf(`{"context_id":"c","seq":%d,"around":0}`, len(messageShapes)+3))
		require.Contains(t, edited, "Edited.")
		require.Equal(t, "state", page.do("GET", "/v1/contexts/c?state=true", "").header.Get("X-Fastpaca-Ignored"))
	}
}

// readAll returns the response of a read of the context c. A stream is replayed from its start to
// the last message.
func (g *rig) readAll(op *operation, messageID, query string) string {
	path := strings.NewReplacer("{id}", "c", "{message_id}", messageID, "{item_id}", messageID, "{key}", "k").Replace(string(op.route))
	values, err := url.ParseQuery(query)
	require.NoError(g.t, err)
	if slices.Contains(op.query, "metadata") {
		values.Set("metadata[user]", "u7")
	}
	if op.route == routeSearch {
		values.Set("q", "hidden")
	}
	if slices.Contains(op.query, "cursor") && op.stream {
		values.Set("cursor", "0")
	}
	path += "?" + values.Encode()
	lastEvent := `"seq":` + itoa(len(messageShapes)+4)
	switch {
	case op.route == routeEvents:
		return g.client().Follow(path)(lastEvent)
	case op.route == routeStream:
		return g.readSocket(path, lastEvent)
	case op.route == routeFeed && !values.Has("metadata"):
		return g.client().Follow(path)("synced")
	}
	return g.do("GET", path, "").body
}

// readSocket reads a WebSocket through the first event with until.
func (g *rig) readSocket(path, until string) (text string) {
	c := g.dial()
	defer c.Close()
	_, err := c.Write([]byte(g.request("GET", path, "",
		"Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==")))
	require.NoError(g.t, err)
	// The server's frames are not masked, so their text can be searched as it arrives.
	for buf := make([]byte, 4096); !strings.Contains(text, until); {
		n, err := c.Read(buf)
		require.NoError(g.t, err, text)
		text += string(buf[:n])
	}
	return text
}

func TestItemsPageOnAfterManyHiddenMessages(t *testing.T) {
	g := newRig(t, new(clerk).withTokens)
	back := g.with("key")
	back.ok(201, "POST", "/v1/contexts/c/messages?create=true", `{"message":`+textMessage("SHOWN")+`}`)
	batch := `{"messages":[` + strings.Join(slices.Repeat([]string{`{"role":"note","content":"x"}`}, 1000), ",") + `]}`
	for range maxHiddenItems / 1000 {
		back.ok(201, "POST", "/v1/contexts/c/messages", batch)
	}
	page := g.with(g.token(`{"contexts":["c"],"scopes":["view"]}`))
	require.Contains(t, page.ok(200, "GET", "/v1/conversations/c/items", ""), `"last_id":"msg_seq_2","has_more":true`)
	require.Contains(t, page.ok(200, "GET", "/v1/conversations/c/items?after=msg_seq_2", ""), "SHOWN")
}
