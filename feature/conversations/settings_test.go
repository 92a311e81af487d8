package conversations_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

type doc = testnode.Doc

const settingsHeader = "X-Fastpaca-Settings"

func TestCreationHasItsSettingsInOneWrite(t *testing.T) {
	const settings = `{"owner":{"user":"ann","org":7},"metadata":{"app":"a","title":"none"},"ttl_seconds":600,"token_budget":5000}`
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		g := &node.Rig
		var writes atomic.Int64
		node.BeforeStoreCall(func(c testnode.StoreCall) {
			if c.Method != "GET" {
				writes.Add(1)
			}
		})
		for _, items := range [][]doc{nil, {testnode.User("Hi.")}} {
			created := g.OK("POST", "/v1/conversations", doc{"items": items, "metadata": doc{"title": "T", "user": "bob"}}, settingsHeader, settings)
			require.EqualValues(t, 1, writes.Swap(0))
			stored := g.OK("GET", testnode.ContextPath(created.Fields().Text("id")), nil).Body()
			require.Equal(t, doc{"user": "ann", "org": 7.0, "app": "a", "title": "T"}, stored["metadata"])
			require.Subset(t, stored, doc{"ttl_seconds": 600.0, "token_budget": 5000.0, "last_seq": float64(len(items))})

			for _, bad := range []string{`{"ttl_seconds":-1}`, `{"metadata":7}`, `{"policy":{"strategy":"none"}}`} {
				g.Want(400, "POST", "/v1/conversations", doc{"items": items}, settingsHeader, bad)
			}
			writes.Store(0)
		}
		require.Len(t, g.Listed(""), 2)
	})
}

func TestUpdateKeepsTheOwner(t *testing.T) {
	const owner = "{\"owner\":{\"user\":\"Zo\xeb\",\"org\":7}}" // in Latin-1
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		g := &node.Rig
		path := "/v1/conversations/" + g.OK("POST", "/v1/conversations", nil, settingsHeader, owner).Fields().Text("id")
		for _, c := range []struct {
			sent string
			want doc
		}{
			{`{"title":"a"}`, doc{"title": "a"}},
			{`{"user":"Zoë","org":7,"title":"b"}`, doc{"title": "b"}}, // as the conversation was returned
			{`{"us\u0065r":"bob","org":null,"topic":"c"}`, doc{"title": "b", "topic": "c"}},
			{`{"title":null,"topic":null}`, doc{}},
		} {
			got := g.OK("POST", path, `{"metadata":`+c.sent+`}`, settingsHeader, owner).Body()["metadata"]
			require.Equal(t, testnode.With(c.want, doc{"user": "Zoë", "org": 7.0}), got, c.sent)
		}
		require.Equal(t, doc{"user": "bob", "org": 7.0}, g.OK("POST", path, `{"metadata":{"user":"bob"}}`).Body()["metadata"], "without the header")
	})
}

func TestOwnerNarrowsAToken(t *testing.T) {
	const ann, bob = `{"owner":{"user":"ann"}}`, `{"owner":{"user":"bob"}}`
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		g := &node.Rig
		for _, id := range []string{"mine", "other"} {
			g.OK("PUT", testnode.ContextPath(id), doc{"metadata": doc{"user": "ann"}})
		}
		g.Key = g.OK("POST", "/v1/tokens", doc{"contexts": []string{"mine"}, "scopes": []string{"append"}}).Fields().Text("token")
		items := doc{"items": []doc{testnode.User("Hi.")}}
		g.Want(200, "POST", "/v1/conversations/mine/items", items, settingsHeader, ann)
		g.Want(404, "POST", "/v1/conversations/mine/items", items, settingsHeader, bob)
		// A 400 for the right guess would tell whose chat it is.
		for _, guess := range []string{ann, bob} {
			g.Want(404, "POST", "/v1/conversations/other/items", "{", settingsHeader, guess)
		}
	})
}

func TestMetadataFromTheHeaderCanBeSentBack(t *testing.T) {
	const settings = `{"metadata":{"tier": 2, "tags": ["a", "b"]},"ttl_seconds":null}`
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		g := &node.Rig
		created := g.OK("POST", "/v1/conversations", nil, settingsHeader, settings).Body()
		path, renamed := fmt.Sprint("/v1/conversations/", created["id"]), testnode.With(created["metadata"].(doc), doc{"title": "T"})
		require.Equal(t, renamed, g.OK("POST", path, doc{"metadata": renamed}, settingsHeader, settings).Body()["metadata"])
		g.Want(400, "POST", path, `{"metadata":{"tier":3}}`, settingsHeader, settings)
	})
}
