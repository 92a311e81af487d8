package httpd

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
)

// hits returns the hits of a search as "context/seq".
func (g *rig) hits(query string) (names []string, result client.SearchResult) {
	g.t.Helper()
	require.NoError(g.t, json.Unmarshal([]byte(g.do("GET", "/v1/search?"+query, "").want(g.t, 200)), &result))
	for _, h := range result.Hits {
		names = append(names, fmt.Sprint(h.ContextID, "/", h.Seq))
	}
	return names, result
}

func (g *rig) finds(query string, want ...string) {
	g.t.Helper()
	got, result := g.hits(query)
	require.ElementsMatch(g.t, want, got, query)
	require.False(g.t, result.Partial)
}

// chatWith creates a context whose messages have these texts, and the ids m1, m2 and so on.
func (g *rig) chatWith(id, metadata string, texts ...string) *chatRig {
	c := &chatRig{g, "/v1/contexts/" + id}
	g.do("PUT", c.base, `{"metadata":`+metadata+`}`).want(g.t, 201)
	for i, text := range texts {
		c.post("/messages", `{"message":`+msg(fmt.Sprint("m", i+1), [...]string{"user", "assistant"}[i%2], text)+`}`, 201)
	}
	return c
}

func TestSearchFollowsEditsAndDeletions(t *testing.T) {
	g := newRig(t)
	a := g.chatWith("a", `{"user":"u7","title":"Refund order 4411"}`, "I want a <refund>.", "It was refunded.", "refund", "refund")
	ab := g.chatWith("ab", `{"user":"u7"}`, "Another refund")
	g.chatWith("c", `{"user":"u8"}`, "refund")
	const u7 = "metadata[user]=u7&q=refund"
	g.finds(u7, "a/0", "a/1", "a/2", "a/3", "a/4", "ab/1")
	g.finds("context=a&q=4411", "a/0")
	g.finds("context=a&q=another")
	g.finds("prefix=ab&q=refund", "ab/1")
	_, result := g.hits("context=a&q=want")
	require.Equal(t, "I want a <refund>.", result.Hits[0].Snippet)

	a.steps("remove m3; purge m4; put m2 nothing")
	a.post("/compact", `{"replacement":`+chatOf("s1")+`}`, 200)
	g.do("DELETE", ab.base, "").want(t, 204)
	g.finds(u7, "a/0", "a/1")
	g.finds("context=a&q=nothing", "a/5")
	g.finds(u7+"&status=tombstoned", "ab/1")
	a.post("/purge", "", 202)
	g.finds(u7)
	g.do("GET", "/v1/search?context=a&q=refund", "").want(t, 404)
}

// Clients log a warning for each name in the header.
func TestSearchNamesOnlyIgnoredParameters(t *testing.T) {
	g := newRig(t)
	a := g.do("GET", "/v1/search?q=x&metadata[user]=u7&metadata%5Borg%5D=o1&limt=5", "")
	a.want(t, 200)
	require.Equal(t, "limt", a.header.Get("X-Fastpaca-Ignored"))
}

func TestBadSearches(t *testing.T) {
	g := newRig(t)
	for query, says := range map[string]string{
		"context=a": "one word", "context=a&q=+": "one word", "context=a&q=" + strings.Repeat("a", 1025): "1024 bytes",
		"q=x": "needs a scope", "q=x&prefix=": "needs a scope", "q=x&context=": "context id", "q=x&status=active&user=u7": "unknown parameter",
		"q=x&status=active&metadata=u7": "unknown parameter", "q=x&q=y&context=a": "twice", "q=x&context=a&cursor=e30": "same search",
		"q=x&context=a&limit=101": "limit", "q=%zz&context=a": "percent-encode",
		"q=*&context=a": "one word", "q=x&context=a&per_context=0": "per_context", "after=2026-01-24": "needs a scope",
		"context=a&after=": "a date", "context=a&before=2026-02-30": "a date", "context=a&after=2026-01-24T12:00:00": "its zone",
		"context=a&after=2026-01-24T12:00:00+01:00": "%2B", "context=a&after=2026-01-25&before=2026-01-24": "swap",
	} {
		a := g.do("GET", "/v1/search?"+query, "")
		a.want(t, 400)
		require.Contains(t, a.message(), says, query)
	}
}

func TestTokensSearchTheirOwn(t *testing.T) {
	g := newRig(t, new(clerk).withTokens).with("key")
	g.chatWith("a", `{"user":"u7"}`, "refund")
	g.chatWith("b", `{"user":"u7"}`, "refund")
	g.chatWith("c", `{"user":"u8"}`, "refund")
	for _, wish := range []string{`"metadata":{"user":"u7"}`, `"contexts":["b","a","none"]`} {
		user := g.with(g.token(`{` + wish + `,"scopes":["read"]}`))
		user.finds("q=refund", "a/1", "b/1")
		user.finds("q=refund&status=active", "a/1", "b/1")
		user.finds("q=refund&metadata[user]=u8")
		user.finds("q=refund&context=b", "b/1")
		require.Equal(t, user.do("GET", "/v1/search?q=refund&context=d", "").want(t, 404),
			user.do("GET", "/v1/search?q=refund&context=c", "").want(t, 404))
	}
}

// Whatever the limit, the cursors lead to every hit once: across nodes, and within one context.
func TestPartialSearchesAddUp(t *testing.T) {
	cluster := newTestCluster(t, 3)
	var all []string
	for i := range 12 {
		texts := strings.Fields(strings.Repeat("needle ", 1+i%4*3))
		cluster.nodes[0].chatWith(fmt.Sprint("c", i), `{"user":"u7","title":"needle"}`, texts...)
		for seq := range len(texts) + 1 {
			all = append(all, fmt.Sprint("c", i, "/", seq))
		}
	}
	cluster.spread.Store(true)
	cluster.nodes[1].finds("metadata[user]=u7&limit=100&q=needle", all...)
	for _, limit := range []int{1, 900, 3000} {
		for _, node := range cluster.nodes {
			node.s.search.MaxBytes.Store(int64(limit))
		}
		for scope, want := range map[string][]string{"metadata[user]=u7": all, "context=c1": all[2:7]} {
			var got []string
			for cursor, n := "", 0; n == 0 || cursor != ""; n++ {
				require.Less(t, n, 2*len(all), "no progress")
				names, result := cluster.nodes[n%3].hits(scope + "&limit=100&q=needle&cursor=" + url.QueryEscape(cursor))
				require.Equal(t, result.Next != "", result.Partial)
				got, cursor = append(got, names...), result.Next
			}
			require.ElementsMatch(t, want, got, "%s, limit %d", scope, limit)
		}
	}
}
