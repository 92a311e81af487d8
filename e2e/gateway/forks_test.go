package gateway

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// conversation is a root with the turns a and b, a fork with a, c and d, and a fork of that with a,
// c and e.
type conversation struct {
	ids           []string // of the root and the forks
	first, forked string   // the responses to a and c
}

func (g *rig) branch(root string) (c conversation) {
	g.t.Helper()
	c.first = g.ok("POST", responses, doc{"conversation": root, "input": "a"}).body["id"].(string)
	g.respond(c.first, "b")
	forked, child := g.respond(c.first, "c")
	g.respond(forked, "d")
	_, grandchild := g.respond(forked, "e")
	c.ids, c.forked = []string{root, child, grandchild}, forked
	return c
}

// listed returns the ids of the contexts that match a query.
func (g *rig) listed(query string) (ids []string) {
	for _, c := range g.ok("GET", "/v1/contexts?"+query, nil).body["contexts"].([]any) {
		ids = append(ids, c.(doc)["id"].(string))
	}
	return ids
}

func TestChangesReachAllForksFromAnyID(t *testing.T) {
	g := newRig(t, 1)
	other := g.token(doc{"user": "eve"}).branch("chat")
	g.ok("POST", contextPath("chat")+"/fork", doc{"id": "own"})
	for from, root := range []string{"chat0", "chat1", "chat2"} {
		c := g.token(doc{"user": "ann"}).branch(root)
		path := contextPath(c.ids[from])

		g.ok("PATCH", path+"/metadata", doc{"metadata": doc{"user": "bob"}})
		require.Empty(t, g.listed("metadata[user]=ann"))
		require.ElementsMatch(t, c.ids, g.listed("metadata[user]=bob"))
		g.ok("PUT", path, doc{"metadata": doc{"owner": "<cy>"}, "ttl_seconds": 3600})
		require.Empty(t, g.listed("metadata[user]=bob"))
		for _, id := range c.ids {
			require.EqualValues(t, 3600, g.ok("GET", contextPath(id), nil).body["ttl_seconds"])
		}

		g.ok("DELETE", "/v1/conversations/"+c.ids[from], nil)
		require.ElementsMatch(t, c.ids, g.listed("status=tombstoned"))
		g.ok("POST", path+"/restore", nil)
		require.Empty(t, g.listed("status=tombstoned"))
		g.ok("DELETE", path+"?import=true", nil)
		require.Equal(t, c.ids[from:from+1], g.listed("status=tombstoned"))
		g.ok("POST", path+"/restore", nil)

		require.Equal(t, 409, g.do("DELETE", path+"/messages?seq=1&if_version=99", nil).status)
		require.Equal(t, 409, g.do("POST", path+"/purge?if_version=99", nil).status)
		g.hasHistory(c.ids[0], "a", "re: a", "b", "re: b")
		g.ok("DELETE", responses+"/"+c.forked, nil)
		g.ok("DELETE", path+"/messages?seq=2", nil)
		g.hasHistory(c.ids[0], "a", "b", "re: b")
		g.hasHistory(c.ids[1], "a", "d", "re: d")
		g.hasHistory(c.ids[2], "a", "e", "re: e")
		g.ok("POST", path+"/messages/purge?seq=2", nil)
		for _, id := range c.ids {
			require.NotContains(t, g.ok("GET", contextPath(id)+"/messages", nil).text, `"re: a"`)
		}

		if from == 1 {
			g.ok("POST", "/v1/purges", doc{"metadata": doc{"owner": "<cy>"}})
		} else {
			g.ok("POST", path+"/purge", nil)
		}
		require.ElementsMatch(t, append(other.ids, "own"), g.listed(""))
	}
	g.hasHistory(other.ids[2], "a", "re: a", "c", "re: c", "e", "re: e")
	g.ok("POST", contextPath("chat")+"/purge", nil)
	require.Equal(t, []string{"own"}, g.listed(""), "a fork that a client has made is its own")
}

func TestPurgesReachOlderVersionsAndSummariesInForks(t *testing.T) {
	g := newRig(t, 1)
	for _, root := range []string{"by-id", "by-seq"} {
		c, path := g.branch(root), contextPath(root)
		question := g.ok("GET", path+"/messages?seq=1", nil).body["message"].(doc)["id"].(string)
		g.ok("PUT", path+"/messages/"+question, doc{"message": user("edited")})
		if root == "by-id" {
			g.ok("POST", path+"/messages/"+question+"/purge", nil)
		} else {
			g.ok("POST", path+"/messages/purge?seq=5", nil)
		}
		g.hasHistory(c.ids[2], "re: a", "c", "re: c", "e", "re: e")
	}
	c, path := g.branch("summarized"), contextPath("summarized")
	g.ok("POST", path+"/summaries", doc{"through_seq": 2, "if_version": 2, "messages": []doc{user("digest")}})
	_, fork := g.respond(c.first, "f")
	require.Contains(t, g.ok("GET", contextPath(fork)+"/context", nil).text, "digest")
	g.ok("POST", contextPath(fork)+"/summaries/purge", nil)
	require.NotContains(t, g.ok("GET", path+"/context", nil).text, "digest")
}

// expire lets one member of a family expire. While they are deleted, the others keep their TTL.
func (g *rig) expire(id string, others ...string) {
	for _, other := range others {
		g.ok("DELETE", contextPath(other)+"?import=true", nil)
	}
	g.ok("PUT", contextPath(id), doc{"ttl_seconds": 1})
	g.eventually(func() bool { return g.history(id) == nil })
	g.ok("POST", contextPath(others[0])+"/restore", nil)
}

func TestReusedIDReachesNoOlderFork(t *testing.T) {
	g := newRig(t, 1)
	ann, bob := g.token(doc{"user": "ann"}), g.token(doc{"user": "bob"})
	c := ann.branch("chat")
	g.expire("chat", c.ids[1:]...)
	bob.branch("chat")
	_, newer := ann.respond(c.forked, "made after the new root")
	anns := []string{c.ids[1], c.ids[2], newer}
	require.Equal(t, 404, bob.do("GET", responses+"/"+c.forked, nil).status, "the id of the root gives no rights to older forks")
	forged := newer[:len(newer)-12] + strings.Repeat("0", 12)
	require.Equal(t, 404, bob.try(responses, forged, nil, "x").status)
	sender := g.as(g.ok("POST", "/v1/tokens", doc{"metadata": doc{"user": "bob"}, "scopes": []string{"send"}}).body["token"].(string))
	require.Equal(t, 404, sender.do("POST", contextPath(forged)+"/messages?create=true", doc{"message": user("x")}).status)

	g.ok("PATCH", contextPath("chat")+"/metadata", doc{"metadata": doc{"title": "Bob's"}})
	g.ok("DELETE", contextPath("chat"), nil)
	require.ElementsMatch(t, anns, g.listed("status=active&metadata[user]=ann"))
	require.EqualValues(t, 3, g.ok("POST", "/v1/purges", doc{"metadata": doc{"user": "bob"}}).body["count"])
	g.ok("POST", contextPath("chat")+"/purge", nil) // the root is gone, but was not Ann's
	require.ElementsMatch(t, anns, g.listed(""))

	bob.turn(responses, "chat", nil, "x")
	g.ok("POST", contextPath(newer)+"/purge", nil)
	require.Equal(t, []string{"chat"}, g.listed(""))
}

// TestForksAfterARestart kills the node after each response, and starts it without an upstream.
func TestForksAfterARestart(t *testing.T) {
	g := newRig(t, 1)
	kept, expired := g.branch("kept"), g.branch("expired")
	g.expire("expired", expired.ids[1:]...)
	g.ok("PUT", contextPath("kept"), doc{"metadata": doc{"user": "ann"}})
	g.ok("DELETE", contextPath("kept"), nil)
	g.server.Kill()
	require.NoError(t, g.server.Start(map[string]string{"FASTPACA_API_KEY": adminKey}))
	require.ElementsMatch(t, kept.ids, g.listed("status=tombstoned&metadata[user]=ann"))
	g.ok("POST", contextPath("expired")+"/purge", nil)
	require.ElementsMatch(t, kept.ids, g.listed(""))
}

func TestStaleIncarnationReachesNoFork(t *testing.T) {
	g := newRig(t, 1)
	path := contextPath("chat")
	stale := g.ok("PUT", path+"?incarnation=true", nil).body["incarnation"].(string)
	g.ok("POST", path+"/purge", nil)
	c := g.branch("chat")
	require.Equal(t, 404, g.do("POST", path+"/purge?if_incarnation="+stale, nil).status)
	require.ElementsMatch(t, c.ids, g.listed(""))
	current := g.ok("GET", path+"?incarnation=true", nil).body["incarnation"].(string)
	g.ok("POST", path+"/purge?if_incarnation="+current, nil)
	require.Empty(t, g.listed(""))
}
