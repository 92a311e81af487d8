package owners_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// share returns a rig with the token that Ann issues for one chat. more are further fields of her request.
func (g rig) share(id, more string) rig {
	g.T.Helper()
	issued := g.as("ann", "POST /v1/tokens", `{"contexts":["`+id+`"]`+more+`}`)
	require.Equal(g.T, 200, issued.Status, issued.Text)
	g.Key = issued.Fields().Text("token")
	return g
}

// shareReads returns the requests by which a token for one chat reads it.
func shareReads(id string) []string {
	requests := []string{"GET /v1/search?q=secret&context=" + id, "GET /v1/search?q=secret"}
	routes := []string{
		"GET C", "GET C/messages", "GET C/messages?seq=2", "GET C/tail", "GET C/messages/{message_id}", "GET C/stream", "GET C/events",
		"GET C/drafts/{key}", "GET C/drafts/{key}/ui-stream",
		"GET /v1/conversations/{id}", "GET /v1/conversations/{id}/items", "GET /v1/conversations/{id}/items/{item_id}",
	}
	for _, route := range routes {
		request, _ := call{}.fill(route, id)
		requests = append(requests, request)
	}
	return requests
}

// shareEnds are the events that end a share. Each leaves a chat with the same id.
var shareEnds = map[string]func(g rig, id string){
	"transfer": func(g rig, id string) {
		g.OK("PATCH", testnode.ContextPath(id)+"/metadata", `{"metadata":{"user":"bob"}}`)
	},
	"reuse": func(g rig, id string) {
		g.OK("POST", testnode.ContextPath(id)+"/purge", nil)
		g.seed("bob", id)
	},
	"reuse-by-ann": func(g rig, id string) {
		g.OK("POST", testnode.ContextPath(id)+"/purge", nil)
		g.seed("ann", id)
	},
}

// sayLater appends a message that no holder of an ended share may see.
func (g rig) sayLater(id string) {
	g.OK("POST", testnode.ContextPath(id)+"/messages", `{"message":{"role":"user","content":"A later secret."}}`)
}

func TestAShareEnds(t *testing.T) {
	withNodes(t, 3, nil, func(g rig) {
		for name, end := range shareEnds {
			for offset := range 2 { // through the leader, and through a follower
				id := fmt.Sprint(name, offset)
				g.seed("ann", id)
				viewer := g.on(id, offset).share(id, "")
				for _, request := range shareReads(id) {
					got := viewer.with(noHeader, request, "")
					require.Less(t, got.Status, 300, "%s: %s", request, got.Text)
				}
				require.Contains(t, viewer.OK("GET", "/v1/search?q=secret", nil).Text, "of ann")
				until := viewer.followWith(noHeader, testnode.ContextPath(id)+"/events?cursor=0")
				_, ended := until("of ann")
				require.False(t, ended)

				end(g, id)
				g.sayLater(id)
				_, ended = until("later secret")
				require.True(t, ended, name)
				for _, request := range shareReads(id) {
					got := viewer.with(noHeader, request, "")
					require.Contains(t, []int{204, 404}, got.Status, "%s, %s: %s", name, request, got.Text)
					require.NotContains(t, got.Text, "secret")
				}
			}
		}
	})
}

func TestAShareEndsDuringARead(t *testing.T) {
	withNodes(t, 3, nil, func(g rig) {
		for name, end := range shareEnds {
			for n := range shareReads("") {
				for step, reached := int64(1), true; reached; step++ {
					id := fmt.Sprint(name, n, "-", step)
					g.seed("ann", id)
					viewer := g.on(id, 1).share(id, "")
					var steps atomic.Int64
					g.cluster.BeforeStoreCall(func(testnode.StoreCall) {
						if steps.Add(1) == step {
							end(g, id)
							g.sayLater(id)
						}
					})
					request := shareReads(id)[n]
					got := viewer.with(noHeader, request, "")
					g.cluster.BeforeStoreCall(func(testnode.StoreCall) {})
					reached = steps.Load() >= step
					require.NotRegexp(t, "later secret|bob", got.Text, "%s, step %d", request, step)
					require.Less(t, got.Status, 500, got.Text)
				}
			}
		}
	})
}

func TestAShareOpensNothingElse(t *testing.T) {
	withNodes(t, 1, nil, func(g rig) {
		g.seed("ann", "a")
		g.seed("ann", "b")
		viewer := g.share("a", "")
		g.want(201, "ann", "POST /v1/contexts/a/fork", `{"id":"branch"}`)
		g.sayLater("branch")

		before := g.state("")
		eachCall("", func(route string, c call, _ string) {
			for _, id := range []string{"b", "branch"} {
				request, body := c.fill(route, id)
				got := viewer.with(noHeader, request, body)
				require.Contains(t, []int{204, 403, 404}, got.Status, "%s: %s", request, got.Text)
			}
			if !strings.HasPrefix(route, "GET") {
				request, body := c.fill(route, "a")
				require.Equal(t, 403, viewer.with(noHeader, request, body).Status, request)
			}
		})
		require.Equal(t, before, g.state(""))

		const anns = "metadata[user]=ann&metadata[org]=7"
		for _, path := range []string{"/v1/contexts", "/v1/contexts?" + anns, "/v1/events", "/v1/events?" + anns, "/v1/contexts/a/context"} {
			got := viewer.with(noHeader, "GET "+path, "")
			require.Equal(t, 403, got.Status, path)
			require.NotContains(t, got.Text, "add the parameter")
		}
		for _, scope := range []string{"", "&" + anns, "&prefix=b", "&status=active"} {
			require.NotRegexp(t, `"context_id":"b`, viewer.OK("GET", "/v1/search?q=secret"+scope, nil).Text)
		}
		require.Equal(t, 404, viewer.Do("GET", "/v1/search?q=secret&context=branch", nil).Status)
		found := viewer.OK("POST", "/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"search","arguments":{"query":"secret"}}}`,
			"Content-Type", "application/json", "Accept", "application/json, text/event-stream").Text
		require.Contains(t, found, "of ann")
		require.NotContains(t, found, "later")
		viewer.want(404, "bob", "GET /v1/contexts/a/messages", "")
	})
}

func TestIssueAndWithdrawAShare(t *testing.T) {
	const key = "shop-key-of-at-least-32-characters"
	withNodes(t, 1, map[string]string{"FASTPACA_API_KEYS_FILE": keysFile(t, key, "shop:")}, func(g rig) {
		const path = "/v1/contexts/shop:a"
		g.seed("ann", "shop:a")
		g.seed("ann", "shop:b")
		g.seed("ann", "other")
		shop := g
		shop.Key = key
		shop.want(404, "bob", "POST /v1/tokens", `{"contexts":["shop:a"]}`)
		shop.want(404, "ann", "POST /v1/tokens", `{"contexts":["shop:missing"]}`)
		shop.want(403, "ann", "POST /v1/tokens", `{"contexts":["other"]}`)
		shop.want(400, "ann", "POST /v1/tokens", `{"contexts":[]}`)
		shop.want(403, "ann", "POST /v1/tokens", `{"contexts":["shop:a"],"metadata":{"user":"bob"}}`)
		for _, wider := range []string{`["shop:a","shop:b"]`, `["shop:a"],"scopes":["view","send"]`, `["shop:a"],"scopes":["read"]`} {
			require.NotContains(t, shop.want(403, "ann", "POST /v1/tokens", `{"contexts":`+wider+`}`), "leave out")
		}

		viewer := shop.share("shop:a", `,"scopes":["view"]`)
		g.OK("DELETE", path, nil)
		require.Equal(t, 404, viewer.Do("GET", path+"/messages", nil).Status)
		g.OK("POST", path+"/restore", nil)
		g.cluster.Restart()
		viewer.OK("GET", path+"/messages", nil)
		shop.want(403, "bob", "POST /v1/tokens/revoke", `{"token":"`+viewer.Key+`"}`)
		shop.want(204, "ann", "POST /v1/tokens/revoke", `{"token":"`+viewer.Key+`"}`)
		require.Equal(t, 401, viewer.Do("GET", path+"/messages", nil).Status)

		// A field of the metadata withdraws a share whose token nobody has kept.
		g.OK("PATCH", path+"/metadata", `{"metadata":{"share":"s1"}}`)
		viewer = shop.share("shop:a", `,"metadata":{"share":"s1"}`)
		viewer.OK("GET", path+"/messages", nil)
		g.want(201, "ann", "POST "+path+"/fork", `{"id":"shop:branch"}`)
		require.Equal(t, 404, viewer.Do("GET", "/v1/contexts/shop:branch/messages", nil).Status)
		g.OK("PATCH", path+"/metadata", `{"metadata":{"share":null}}`)
		require.Equal(t, 404, viewer.Do("GET", path+"/messages", nil).Status)
	})
}
