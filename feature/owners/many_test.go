package owners_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// keysFile returns the path of a file with one admin key for a prefix.
func keysFile(t *testing.T, key, prefix string) string {
	path := filepath.Join(t.TempDir(), "keys")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "shop admin prefix=%s sha256:%x\n", prefix, sha256.Sum256([]byte(key))), 0o600))
	return path
}

// withUsers runs a test with two chats each of Ann and Bob, who are in the same organization.
func withUsers(t *testing.T, test func(g rig)) {
	withNodes(t, 3, nil, func(g rig) {
		for _, id := range []string{"ann1", "bob1", "ann2", "bob2"} {
			g.seed(id[:3], id)
		}
		test(g)
	})
}

func (g rig) onlyAnns(text string) {
	g.T.Helper()
	require.Contains(g.T, text, "ann2")
	require.NotContains(g.T, text, "bob")
}

func TestListsAndSearches(t *testing.T) {
	withUsers(t, func(g rig) {
		for _, query := range []string{"", "?order=id", "?metadata[org]=7&fold=true", "?metadata%5Buser%5D=ann", "?status=active"} {
			g.onlyAnns(g.want(200, "ann", "GET /v1/contexts"+query, ""))
		}
		first := g.as("ann", "GET /v1/contexts?limit=1&order=id", "").Fields().Text("next_cursor")
		g.onlyAnns(g.want(200, "ann", "GET /v1/contexts?limit=1&order=id&cursor="+first, ""))
		for _, query := range []string{"?metadata[user]=bob", "?prefix=bob"} {
			require.Contains(t, g.want(200, "ann", "GET /v1/contexts"+query, ""), `"contexts":[],"next_cursor":null`)
		}
		g.want(400, "ann", "GET /v1/contexts?metadata[a]=1&metadata[b]=1&metadata[c]=1", "")

		for _, scope := range []string{"", "&status=active", "&metadata[org]=7", "&context=ann2"} {
			g.onlyAnns(g.want(200, "ann", "GET /v1/search?q=secret"+scope, ""))
		}
		require.Contains(t, g.want(200, "ann", "GET /v1/search?q=secret&metadata[user]=bob", ""), `"hits":[]`)
		g.want(404, "ann", "GET /v1/search?q=secret&context=bob1", "")
	})
}

func TestRecall(t *testing.T) {
	const recall = "recall_tokens=500&recall_scope=org"
	withUsers(t, func(g rig) {
		g.want(201, "ann", "POST /v1/contexts/ann3/messages?create=true", oneMessage)
		require.Contains(t, g.OK("GET", "/v1/contexts/ann3/context?"+recall, nil).Text, "of bob", "without the header")
		for offset := range 2 {
			node := g.on("ann3", offset)
			window := node.want(200, "ann", "GET /v1/contexts/ann3/context?"+recall+"&recall_within=%7B%7D", "")
			window += node.want(200, "ann", "POST /v1/contexts/ann3/messages/upsert?window=true&"+recall, messages)
			require.Contains(t, window, "of ann")
			require.NotContains(t, window, "bob")

			node.want(200, "ann", "POST "+testnode.Chat, `{"model":"m","messages":[{"role":"user","content":"Which secret?"}]}`,
				"X-Fastpaca-Context", fmt.Sprint("turn", offset), "X-Fastpaca-Window", recall)
			require.Contains(t, string(g.Last().Raw), "of ann")
			require.NotContains(t, string(g.Last().Raw), "bob")
			require.Empty(t, g.Last().Header.Get(ownerHeader), "the provider learns no user id")
		}
	})
}

// A token for a whole organization continues a response, which is its only turn that may have the header.
func TestRecallOfAToken(t *testing.T) {
	withUsers(t, func(g rig) {
		first := g.as("ann", "POST "+testnode.Responses, `{"model":"m","conversation":"ann3","input":"Hello."}`).Fields().Text("id")
		holder := g
		holder.Key = g.OK("POST", "/v1/tokens", `{"metadata":{"org":7},"scopes":["generate"]}`).Fields().Text("token")
		holder.want(200, "ann", "POST "+testnode.Responses, `{"model":"m","previous_response_id":"`+first+`","input":"Which secret?"}`,
			"X-Fastpaca-Window", "recall_tokens=500&recall_scope=org")
		require.Contains(t, string(g.Last().Raw), "of ann")
		require.NotContains(t, string(g.Last().Raw), "bob")
	})
}

func TestFeeds(t *testing.T) {
	withUsers(t, func(g rig) {
		own, others := g.follow("ann", "/v1/events?cursor=0"), g.follow("eve", "/v1/events?cursor=0&metadata[org]=7")
		// Shards report in any order, so a new change could overtake the existing contexts.
		ownFirst, _ := own(`"synced"`)
		othersFirst, _ := others(`"synced"`)
		g.OK("POST", "/v1/contexts/bob1/purge", nil)
		g.seed("bob", "bob3")
		g.seed("ann", "ann3")
		g.seed("eve", "eve1")
		text, _ := own("ann3")
		g.onlyAnns(ownFirst + text)
		text, _ = others("eve1")
		require.NotRegexp(t, `"(ann|bob)\d"`, othersFirst+text)
	})
}

func TestPurgesByFilter(t *testing.T) {
	withUsers(t, func(g rig) {
		g.onlyAnns(g.want(200, "ann", "POST /v1/purges", `{"metadata":{"org":7},"dry_run":true}`))
		require.Contains(t, g.want(200, "ann", "POST /v1/purges", `{"context_id":"bob1","dry_run":true}`), `"count":0`)
		require.Contains(t, g.want(202, "ann", "POST /v1/purges", `{"metadata":{"user":"bob"}}`), `"count":0`)
		require.Len(t, g.Listed(""), 4)
		g.fork("ann", "ann1")
		g.want(202, "ann", "POST /v1/purges", `{"metadata":{"org":7}}`)
		require.ElementsMatch(t, []string{"bob1", "bob2"}, g.Listed(""))
	})
}

func TestMCP(t *testing.T) {
	withUsers(t, func(g rig) {
		use := func(tool, arguments string) string {
			return g.want(200, "ann", "POST /mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"`+tool+`","arguments":`+arguments+`}}`,
				"Content-Type", "application/json", "Accept", "application/json, text/event-stream")
		}
		g.onlyAnns(use("search", `{"query":"secret"}`))
		require.Contains(t, use("read", `{"context_id":"ann1","seq":1}`), "of ann")
		require.NotContains(t, use("read", `{"context_id":"bob1","seq":1}`), "secret")
	})
}

func TestTokens(t *testing.T) {
	withUsers(t, func(g rig) {
		holder := func(issued testnode.Result) rig {
			require.Equal(t, 200, issued.Status, issued.Text)
			other := g
			other.Key = issued.Fields().Text("token")
			return other
		}
		anns := holder(g.as("ann", "POST /v1/tokens", `{"scopes":["read","send"]}`))
		anns.OK("GET", "/v1/contexts/ann1", nil)
		require.Equal(t, 404, anns.Do("GET", "/v1/contexts/bob1", nil).Status)
		anns.want(404, "bob", "GET /v1/contexts/bob1", "")
		anns.want(201, "ann", "POST /v1/contexts/ann3/messages?create=true", oneMessage)
		g.want(403, "ann", "POST /v1/tokens", `{"metadata":{"user":"bob"}}`)
		g.want(404, "ann", "POST /v1/tokens", `{"contexts":["bob1"]}`)

		// The header narrows a wider token, and never lets it choose the metadata of a new chat.
		for _, reach := range []string{`"metadata":{"org":7}`, `"contexts":["ann1","bob1","planted"]`} {
			for _, scopes := range []string{`["read","append"]`, `["view","send"]`} {
				wide := holder(g.Do("POST", "/v1/tokens", `{"scopes":`+scopes+`,`+reach+`}`))
				wide.want(200, "ann", "GET /v1/contexts/ann1/tail", "")
				wide.want(404, "ann", "GET /v1/contexts/bob1/tail", "")
				wide.want(404, "bob", "POST /v1/contexts/planted/messages?create=true", oneMessage)
				g.want(403, "ann", "POST /v1/tokens/revoke", `{"token":"`+wide.Key+`"}`)
			}
		}
		require.Empty(t, g.Listed("prefix=planted"))
		g.want(403, "ann", "POST /v1/tokens/revoke", `{"id":"any"}`)
		g.want(403, "bob", "POST /v1/tokens/revoke", `{"token":"`+anns.Key+`"}`)
		g.want(204, "ann", "POST /v1/tokens/revoke", `{"token":"`+anns.Key+`"}`)
	})
}

func TestBothHeadersHold(t *testing.T) {
	const turn = `{"model":"m","messages":[{"role":"user","content":"q"}]}`
	withUsers(t, func(g rig) {
		ask := func(status int, id, owner string) {
			g.want(status, "ann", "POST "+testnode.Chat, turn, "X-Fastpaca-Context", id, "X-Fastpaca-Settings", `{"owner":`+owner+`}`)
		}
		ask(200, "ann1", `{"org":"7"}`)
		ask(404, "bob1", `{"org":7}`)
		ask(404, "bob1", `{"user":"bob"}`)
		ask(404, "new", `{"user":"bob"}`)
		ask(404, "ann1", `{"team":"red"}`)
		ask(200, "new", `{"team":"red"}`)
		require.JSONEq(t, `{"team":"red","user":"ann","org":7}`, g.metadata("new"))

		got := g.OK("GET", "/v1/contexts/bob1", nil, "X-Fastpaca-Settings", `{"owner":{"user":"ann"}}`)
		require.Equal(t, "X-Fastpaca-Settings", got.Header.Get("X-Fastpaca-Ignored"))
	})
}
