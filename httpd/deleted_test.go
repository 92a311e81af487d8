package httpd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// chatOf returns a JSON array of messages whose texts are their ids. Odd ids such as m1 are the
// user's.
func chatOf(ids ...string) string {
	var list []string
	for _, id := range ids {
		list = append(list, msg(id, [...]string{"assistant", "user"}[id[1]%2], id))
	}
	return "[" + strings.Join(list, ",") + "]"
}

func (c *chatRig) post(path, body string, status int) string {
	c.t.Helper()
	return c.do("POST", c.base+path, body).want(c.t, status)
}

func (c *chatRig) save(ids ...string) string {
	c.t.Helper()
	return c.post("/messages/upsert", `{"messages":`+chatOf(ids...)+`}`, 200)
}

// steps runs lines such as "remove m1" or "save m1 m2".
func (c *chatRig) steps(script string) {
	c.t.Helper()
	for step := range strings.SplitSeq(script, ";") {
		switch words := strings.Fields(step); words[0] {
		case "save":
			c.save(words[1:]...)
		case "remove":
			c.do("DELETE", c.base+"/messages/"+words[1], "").want(c.t, 200)
		case "purge":
			c.post("/messages/"+words[1]+"/purge", "", 202)
		case "purge-seq":
			c.post("/messages/purge?seq="+words[1], "", 202)
		case "rewrite":
			c.post("/rewrite", `{"from":"`+words[1]+`","messages":`+chatOf(words[2:]...)+`}`, 200)
		case "put":
			c.do("PUT", c.base+"/messages/"+words[1], `{"message":`+msg(words[1], "user", words[2])+`}`).want(c.t, 200, 201)
		default:
			c.t.Fatalf("unknown step %q", step)
		}
	}
}

func TestStaleUpsertKeepsDeletions(t *testing.T) {
	const stale = "; save m1 m2 m3 m4"
	for script, want := range map[string]string{
		"remove m1" + stale:                    "m2 m3 m4",
		"remove m3" + stale + " m5":            "m1 m2 m4 m5",
		"purge m1" + stale:                     "m2 m3 m4",
		"purge m4" + stale:                     "m1 m2 m3",
		"purge-seq 4" + stale:                  "m1 m2 m3",
		"purge m4; save m4":                    "m1 m2 m3",
		"purge m4; save m1 m2 m3 n4":           "m1 m2 m3 n4",
		"purge m4; put m4 redacted":            "m1 m2 m3 redacted",
		"remove m4; save m5" + stale:           "m1 m2 m3 m5",
		"rewrite m4 n4" + stale:                "m1 m2 m3 n4",
		"rewrite m3 n3 n4" + stale:             "m1 m2 n3 n4",
		"rewrite m1 n1" + stale:                "n1",
		"remove m4" + stale:                    "m1 m2 m3 m4",
		"remove m4; remove m3; save m3 m4":     "m1 m2 m3 m4",
		"remove m4; save n5; save m4":          "m1 m2 m3 n5 m4",
		"rewrite m1" + stale:                   "m1 m2 m3 m4",
		"rewrite m1; save m1; save m2":         "m1 m2",
		"rewrite m1; save m1 m2" + stale:       "m1 m2 m3 m4",
		"rewrite m1; save n1; save m3 m4":      "n1 m3 m4",
		"rewrite m1; save m1 m2; save m1 m3":   "m1 m2 m3",
		"purge m2; rewrite m1" + stale + " m5": "m1 m3 m4 m5",
	} {
		t.Run(script, func(t *testing.T) {
			c := newChat(t)
			c.steps("save m1 m2 m3 m4;" + script)
			require.Equal(t, strings.Fields(want), c.live())
		})
	}
}

func TestUpsertSaysWhyItSkipped(t *testing.T) {
	c := newChat(t)
	c.steps("save m1 m2 m3; purge m1; remove m2")
	require.JSONEq(t, `{"results":[{"seq":1,"status":"skipped","token_estimate":0,"reason":"purged"},
		{"seq":2,"status":"skipped","token_estimate":0,"reason":"removed"},
		{"seq":3,"status":"skipped","token_estimate":1}],"version":3}`, c.save("m1", "m2", "m3"))
}

// An export of an earlier release has the erased messages, but not the hashes of their ids.
func TestStaleUpsertAfterImport(t *testing.T) {
	source := newChat(t)
	source.steps("save m1 m2 m3; purge-seq 1")
	var page struct{ Messages json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(source.ok(200, "GET", source.base+"/messages", "")), &page))
	exported := jsonscan.ParseFields([]byte(source.ok(200, "GET", source.base+"?state=true&edits=true", "")))
	require.NotNil(t, exported.Get("purged_ids"))

	for _, context := range []jsonscan.Fields{exported, exported.Without("purged_ids")} {
		c := newChat(t)
		c.post("/messages?import=true", `{"messages":`+string(page.Messages)+`}`, 201)
		c.post("/rewrite", `{"edits":`+string(exported.Get("edits"))+`}`, 200)
		c.post("/import", `{"context":`+string(context.Encode())+`}`, 200)
		c.steps("save m1 m2 m3")
		require.Equal(t, []string{"m2", "m3"}, c.live())
	}
}

func TestUpsertIgnoresFormatting(t *testing.T) {
	c := newChat(t)
	c.save("m1")
	respelled := `{"messages":[{ "parts": [{"text":"\u006d1", "type":"text"}], "role":"user", "id":"m1"}]}`
	require.Contains(t, c.post("/messages/upsert", respelled, 200), `"skipped"`)
	for _, field := range []string{`12345678901234567890`, `12345678901234567891`, `"\ud83d"`, `"\ud83e"`} {
		changed := `{"messages":[{"id":"m1","role":"user","content":"x","n":` + field + `}]}`
		require.Contains(t, c.post("/messages/upsert", changed, 200), `"replaced"`)
	}
}

func TestReplyBeforeAResultWithoutItsCallCanBeEdited(t *testing.T) {
	c := newChat(t)
	c.post("/messages", `{"messages":[{"role":"user","content":"Hi"},{"role":"assistant","content":"Old"},
		{"role":"tool","tool_call_id":"c","content":"42"}]}`, 201)
	c.do("PUT", c.base+"/messages/msg_seq_2", `{"message":{"role":"assistant","content":"New"}}`).want(t, 200)
	require.Contains(t, c.do("GET", c.base+"/messages?view=live", "").want(t, 200), "New")
}

func TestGeneratedIDsAreKeys(t *testing.T) {
	c := newChat(t)
	c.post("/messages", `{"messages":[{"role":"user","content":"secret"},
		{"role":"assistant","tool_calls":[{"id":"c","type":"function","function":{"name":"f","arguments":"{}"}}]},
		{"role":"tool","tool_call_id":"c","content":"42"}]}`, 201)
	before := c.do("GET", c.base+"/context?format=ai-sdk", "").want(t, 200)
	shown := before[strings.Index(before, `"messages"`):strings.Index(before, `,"used_tokens"`)]
	require.NotContains(t, c.post("/messages/upsert", "{"+shown+"}", 200), "created")
	require.Contains(t, c.do("GET", c.base+"/context?format=ai-sdk", "").want(t, 200), shown)

	c.post("/messages/msg_seq_3/purge", "", 202)
	require.NotContains(t, c.do("GET", c.base+"/messages?seq=3", "").want(t, 200), `"42"`)

	// A client's own msg_1 is not the system prompt, even after it was removed.
	c = newChat(t)
	c.post("/messages", `{"message":{"role":"system","parts":[{"type":"text","text":"rules"}]}}`, 201)
	c.steps("put msg_1 hi; remove msg_1")
	c.do("DELETE", c.base+"/messages/msg_1", "").want(t, 404)
	c.sees("rules")
}

func TestEditsReachCopiesOfCompact(t *testing.T) {
	for script, want := range map[string]string{
		"put m3 new":          "s1 new m4",
		"remove m3":           "s1 m4",
		"purge m3":            "s1 m4",
		"purge-seq 3":         "s1 m4",
		"remove m1":           "s1 m3 m4",
		"put s1 better":       "better m3 m4",
		"purge s1; purge s1":  "m3 m4",
		"remove s1":           "m3 m4",
		"purge m3; purge m4":  "s1",
		"save m1 m2 m3 m4 m5": "s1 m3 m4 m5",
	} {
		for _, ids := range []bool{true, false} {
			t.Run(fmt.Sprint(script, " ", ids), func(t *testing.T) {
				c, kept := newChat(t), chatOf("s1", "m3", "m4")
				if !ids {
					kept = strings.NewReplacer(`"id":"m3",`, "", `"id":"m4",`, "").Replace(kept)
				}
				c.save("m1", "m2", "m3", "m4")
				c.post("/compact", `{"replacement":`+kept+`}`, 200)
				c.steps(script)
				require.Equal(t, strings.Fields(want), c.window())
			})
		}
	}
}

func TestCopiesWithEqualContent(t *testing.T) {
	c := newChat(t)
	text := func(s string) string { return `{"role":"user","parts":[{"type":"text","text":"` + s + `"}]}` }
	yes, other := text("yes"), text("other")
	c.post("/messages", `{"messages":[`+strings.Join([]string{yes, yes, other, yes}, ",")+`]}`, 201)
	c.post("/compact", `{"replacement":[`+strings.Join([]string{yes, other, yes}, ",")+`]}`, 200)
	c.do("DELETE", c.base+"/messages?seq=1", "").want(t, 200)
	require.Equal(t, []string{"yes", "other", "yes"}, c.window())
	c.do("DELETE", c.base+"/messages?seq=2", "").want(t, 200)
	require.Equal(t, []string{"other", "yes"}, c.window())
}

func TestRepeatedPurgeReachesALaterCopy(t *testing.T) {
	c := newChat(t)
	c.steps("save m1 m2; purge m1")
	c.post("/compact", `{"replacement":`+chatOf("m1")+`}`, 200)
	c.steps("purge m1")
	require.Empty(t, c.window())
}

func TestSummaryIsReplacedAndPurged(t *testing.T) {
	c := newChat(t)
	c.post("/summaries/purge", "", 404)
	c.save("m1", "m2", "m3")
	summary := func(id, more string) string { return `{"through_seq":2,"messages":` + chatOf(id) + more + `}` }
	c.post("/summaries", summary("s1", ""), 200)
	c.post("/summaries", summary("t1", ""), 409)
	c.post("/summaries", summary("t1", `,"if_version":1`), 409)
	c.post("/summaries", summary("t1", `,"if_version":2`), 200)
	require.Equal(t, []string{"t1", "m3"}, c.window())

	c.post("/summaries/purge?if_version=2", "", 409)
	for range 2 {
		c.post("/summaries/purge", "", 202)
		c.sees("m1", "m2", "m3")
	}
	c.post("/summaries", summary("u1", ""), 200)
	c.steps("purge u1")
	c.sees("m1", "m2", "m3")
}

func TestLateSummaryIsRejected(t *testing.T) {
	for script, status := range map[string]int{
		"rewrite m1 n1": 409, "rewrite m3 n3": 409, "remove m4": 409, "purge m4": 409, "purge m2": 409,
		"save m5": 200, "put m2 typo": 200, "save m5; purge m5": 200,
	} {
		t.Run(script, func(t *testing.T) {
			c := newChat(t)
			c.steps("save m1 m2 m3 m4;" + script)
			c.post("/summaries", `{"through_seq":4,"messages":`+chatOf("s1")+`}`, status)
			require.Equal(t, status == 200, c.window()[0] == "s1")
		})
	}
	c := newChat(t)
	c.steps("save m1 m2 m3; purge m1")
	c.post("/summaries", `{"through_seq":2,"if_version":2,"messages":`+chatOf("s1")+`}`, 200)
}

func TestPurgeIgnoresNothing(t *testing.T) {
	cluster := newTestCluster(t, 2)
	for i, node := range cluster.nodes {
		c := &chatRig{node, fmt.Sprint("/v1/contexts/c", i)}
		c.do("PUT", c.base, "").want(t, 201)
		c.save("m1", "m2")
		for _, path := range []string{"/purge?", "/purge/if?", "/messages/m1/purge?", "/messages/purge?seq=1&"} {
			c.post(path+"if_version=9", "", 409)
			c.post(path, `{"if_version":9}`, 409)
			c.post(path+"if_version=1", `{"if_version":9}`, 400)
			c.post(path+"if_verson=1", "", 400)
			c.post(path+"dry_run=true", "", 400)
			c.post(path, `{"seq":2}`, 400)
			c.post(path, `{"if_version":"1"}`, 400)
			c.post(path, `{`, 400)
		}
		require.Contains(t, c.post("/purge?seq=2", "", 400), "messages/purge?seq=")
		c.post("/purge/if", "", 400)
		cluster.routes[i].rulesBehind.Store(state.NewestRules - state.RulesLive)
		c.post("/purge?if_version=1", "", 503)
		cluster.routes[i].rulesBehind.Store(0)
		c.sees("m1", "m2")

		for range 2 { // the second is a retry
			c.post("/messages/m1/purge", `{"if_version":1}`, 202)
		}
		c.post("/purge/if?if_version=2&api-version=1", "{}", 202)
		c.do("GET", c.base, "").want(t, 404)
	}
}

func TestRecreatedContextInheritsNothing(t *testing.T) {
	c := newTestCluster(t, 1).nodes[0].chatWith("chat", "{}") // its store wakes streams
	c.steps("save m1; save m2")
	c.post("/drafts/k", `{"text":"SECRET","ttl_ms":3600000}`, 200)
	c.post("/purge", "", 202)
	c.do("PUT", c.base, "").want(t, 201)

	page := c.openPage("chat", "")
	c.post("/drafts/other", `{"text":"new"}`, 200)
	page.until(func() bool { return page.drafts["other"] != "" })
	require.Equal(t, map[string]string{"other": "new"}, page.drafts)
	require.JSONEq(t, `{"offset":0,"open":false}`, c.do("GET", c.base+"/drafts/k", "").want(t, 200))

	first := func(query, lastID string) string {
		return string((&streamServer{addr: c.addr}).dialSSE(t, "chat", query, lastID).must().raw)
	}
	c.steps("save n1; save n2")
	require.Contains(t, first("", "2"), `"reset"`)
	fresh := (&streamServer{addr: c.addr}).dialSSE(t, "chat", "?cursor=2", "")
	c.steps("save n3; save n4")
	require.Contains(t, string(fresh.must().raw), `"n3"`)
	require.Contains(t, first("?cursor=2", ""), `"reset"`)
	require.Contains(t, first("?cursor=0", ""), `"n1"`)
	require.Contains(t, first("", "3"), `"n4"`)
}

func TestAppendCreatesWithSettings(t *testing.T) {
	g := newTestCluster(t, 2).nodes[1]
	body := func(user, message string) string {
		return `{"context":{"ttl_seconds":3600,"metadata":{"user":"` + user + `"}},"message":` + message + `}`
	}
	g.do("POST", "/v1/contexts/c/messages?create=true", body("u7", "7")).want(t, 400)
	g.do("POST", "/v1/contexts/c/messages?create=true", `{"context":{"token_budget":0},"message":`+msg("m", "user", "x")+`}`).want(t, 400)
	g.do("GET", "/v1/contexts/c", "").want(t, 404)
	for _, user := range []string{"u7", "u8"} {
		a := g.do("POST", "/v1/contexts/c/messages?create=true", body(user, msg(user, "user", "Hi.")))
		a.want(t, 201)
		require.Empty(t, a.header.Get("X-Fastpaca-Ignored"))
	}
	context := g.do("GET", "/v1/contexts/c", "").want(t, 200)
	for _, want := range []string{`"metadata":{"user":"u7"}`, `"ttl_seconds":3600`, `"last_seq":2`} {
		require.Contains(t, context, want)
	}
}

func TestTokenChoosesNoSettings(t *testing.T) {
	g := newRig(t, new(clerk).withTokens).with("key")
	a := g.with(g.token(`{"contexts":["c"],"scopes":["append"]}`)).do("POST", "/v1/contexts/c/messages?create=true",
		`{"cont\u0065xt":{"metadata":{"user":"victim"}},"message":`+msg("m", "user", "Hi.")+`}`)
	a.want(t, 201)
	require.Equal(t, "context", a.header.Get("X-Fastpaca-Ignored"))
	require.NotContains(t, g.do("GET", "/v1/contexts/c", "").want(t, 200), "victim")
}

func TestPutMergesMetadata(t *testing.T) {
	g := newRig(t)
	put := func(body string, status int) string { return g.do("PUT", "/v1/contexts/c", body).want(t, status) }
	require.Contains(t, put(`{"merge_metadata":{"user":"u7","none":null}}`, 201), `"metadata":{"user":"u7"},"metadata_version":0`)
	for range 2 {
		require.Contains(t, put(`{"merge_metadata":{"title":"a"}}`, 200), `"metadata":{"user":"u7","title":"a"},"metadata_version":1`)
	}
	put(`{"merge_metadata":{"title":"b"},"if_metadata_version":0}`, 409)
	put(`{"merge_metadata":true,"metadata":{}}`, 400)
	require.Contains(t, put(`{"metadata":{"a":1},"merge_metadata":{"b":2}}`, 200), `"metadata":{"a":1,"b":2}`)
}

// Each copy is written to the log again, which must be rejected before it is encoded.
func TestEditOfTooManyCopies(t *testing.T) {
	c := newChat(t)
	copies := strings.Repeat(`,{"id":"x","role":"user","content":"a"}`, 1000)
	c.post("/compact", `{"replacement":[`+copies[1:]+`]}`, 200)
	large := `{"message":{"role":"user","token_count":1,"content":"` + strings.Repeat("z", 40_000) + `"}}`
	response := c.do("PUT", c.base+"/messages/x", large)
	response.want(t, 413)
	require.Contains(t, string(response.body), "copies")
	c.do("PUT", c.base+"/messages/x", `{"message":{"role":"user","content":"b"}}`).want(t, 200)
}
