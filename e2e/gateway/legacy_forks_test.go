package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// legacyFork makes a fork as the gateway of an earlier release did, and stores a turn in it. The
// suffix is PARENT-OWN-COPIED. It returns the id of the fork and that of the turn's response.
func (g *rig) legacyFork(root, source, suffix string) (id, response string) {
	g.t.Helper()
	id = root + "~fork-" + suffix
	g.ok("POST", contextPath(source)+"/fork", doc{"id": id, "merge_metadata": doc{"gateway_fork": true}})
	return id, g.ok("POST", responses, doc{"conversation": id, "input": "in the fork"}).body["id"].(string)
}

// tokenFor returns a caller whose token names one context.
func (g *rig) tokenFor(id string) *rig {
	return g.as(g.ok("POST", "/v1/tokens", doc{"contexts": []string{id}, "scopes": []string{"generate"}}).body["token"].(string))
}

func TestLegacyForksStayInTheirConversation(t *testing.T) {
	g := newRig(t, 1)
	for from, root := range []string{"root", "child", "grandchild", "new"} {
		g.token(doc{"user": "ann"}).turn(responses, root, nil, "a")
		child, response := g.legacyFork(root, root, "0-00000000000a-2")
		grandchild, _ := g.legacyFork(root, child, "00000000000a-00000000000b-4")

		holder := g.tokenFor(root)
		holder.ok("GET", responses+"/"+response, nil)
		_, continued := holder.respond(response, "b")
		require.Equal(t, child, continued)
		_, newer := holder.respond(response, "c")
		ids := []string{root, child, grandchild, newer}
		path := contextPath(ids[from])

		g.ok("PATCH", path+"/metadata", doc{"metadata": doc{"user": "bob"}})
		require.ElementsMatch(t, ids, g.listed("metadata[user]=bob"))
		g.ok("DELETE", path, nil)
		require.ElementsMatch(t, ids, g.listed("status=tombstoned"))
		g.ok("POST", path+"/restore", nil)
		require.Empty(t, g.listed("status=tombstoned"))
		g.ok("POST", path+"/messages/purge?seq=2", nil)
		for _, id := range ids {
			require.NotContains(t, g.ok("GET", contextPath(id)+"/messages", nil).text, `"re: a"`)
		}
		g.ok("POST", path+"/purge", nil)
		require.Empty(t, g.listed(""))
	}
}

func TestLegacyForksOfAMissingRoot(t *testing.T) {
	g := newRig(t, 1)
	// To the server, these are forks whose root has expired.
	orphans := func(root string) (ids []string, response string) {
		first, response := g.legacyFork(root, "source", "0-00000000000a-2")
		second, _ := g.legacyFork(root, "source", "0-00000000000b-2")
		g.respond(response, "b")
		_, newer := g.respond(response, "c")
		return []string{first, second, newer}, response
	}
	g.token(doc{"user": "ann"}).turn(responses, "source", nil, "a")

	orphans("expired")
	require.Equal(t, 404, g.do("POST", contextPath("expired")+"/purge", nil).status)
	require.Equal(t, []string{"source"}, g.listed(""))

	anns, response := orphans("chat")
	g.token(doc{"user": "bob"}).turn(responses, "chat", nil, "a")
	g.legacyFork("chat", "chat", "0-00000000000c-2")
	// This fork of Ann's is younger than Bob's root.
	late, _ := g.legacyFork("chat", anns[0], "00000000000a-00000000000d-4")
	anns = append(anns, late, "source")
	require.Equal(t, 404, g.tokenFor("chat").do("GET", responses+"/"+response, nil).status)

	g.ok("PATCH", contextPath("chat")+"/metadata", doc{"metadata": doc{"title": "Bob's"}})
	require.ElementsMatch(t, anns, g.listed("metadata[user]=ann"))
	require.EqualValues(t, 2, g.ok("POST", "/v1/purges", doc{"metadata": doc{"user": "bob"}}).body["count"])
	g.ok("POST", contextPath("chat")+"/purge", nil) // the root is gone, but was not Ann's
	require.ElementsMatch(t, anns, g.listed(""))

	// The id of a fork that is gone still reaches those that were copied from it.
	g.legacyFork("chat", "source", "00000000000e-00000000000f-2")
	require.Equal(t, 404, g.do("POST", contextPath("chat~fork-0-00000000000e-2")+"/purge", nil).status)
	require.Equal(t, []string{"source"}, g.listed(""))
}
