package httpd

import (
	"encoding/json"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/storetest"
)

// listCounter counts the lists, each of which needs all shards.
type listCounter struct {
	*storetest.Memory
	lists atomic.Int64
}

func (s *listCounter) Search(shards state.ShardSet, q *state.ListQuery) (state.ListPage, state.ShardSet, state.Code) {
	s.lists.Add(1)
	return s.Memory.Search(shards, q)
}

// familyRig is a server whose changes reach the gateway's forks.
type familyRig struct {
	*rig
	shards *listCounter
	forks  *family.Forks
}

func newFamilyRig(t *testing.T, rules uint32, hasUpstream bool) *familyRig {
	g := &familyRig{shards: &listCounter{Memory: storetest.NewOldMemory()}, forks: family.NewForks(hasUpstream, nil)}
	g.shards.Raise(rules)
	g.rig = newIdleRig(t, func(c *Config) { c.Store, c.Copies = g.shards, g.forks })
	t.Cleanup(g.forks.Start(g.s.self.Retrying()))
	g.serve()
	return g
}

const rootMessage = `{"message":{"id":"m","role":"user","content":"secret"}}`

// createRoot creates a context with the message m, and returns its path and an id for its fork.
func (g *familyRig) createRoot(id string) (path, forkID string) {
	path = contextsPrefix + id
	var created feature.Incarnation
	require.NoError(g.t, json.Unmarshal([]byte(g.ok(201, "PUT", path, `{}`)), &created))
	g.ok(201, "POST", path+"/messages", rootMessage)
	return path, feature.ForkPrefix(id, created.CreatedAt.UnixMilli()) + "00000000000a"
}

func (g *familyRig) succeeds(method, path, body string, headers ...string) {
	g.t.Helper()
	require.Less(g.t, g.do(method, path, body, headers...).status, 300, "%s %s", method, path)
}

func (g *familyRig) purgeReaches(root, forkID string) {
	g.t.Helper()
	g.ok(200, "GET", contextsPrefix+forkID, "")
	g.do("POST", root+"/purge", "")
	g.refused(404, "context_not_found", "GET", contextsPrefix+forkID, "")
}

func TestChangeWithoutForksNeedsNoList(t *testing.T) {
	g := newFamilyRig(t, state.NewestRules, true)
	other, forkID := g.createRoot("other")
	g.succeeds("PUT", contextsPrefix+forkID, `{}`)
	for range 2 { // the second context reuses the id
		root, _ := g.createRoot("chat")
		g.succeeds("PATCH", root+"/metadata", `{"metadata":{"title":"Stock"}}`)
		g.succeeds("PUT", root, `{"ttl_seconds":3600}`)
		g.succeeds("DELETE", root+"/messages/m", "")
		g.succeeds("POST", root+"/messages/m/purge", "")
		g.succeeds("DELETE", root, "")
		g.succeeds("POST", root+"/restore", "")
		g.succeeds("POST", root+"/purge", "")
	}
	require.Zero(t, g.shards.lists.Load())
	g.purgeReaches(other, forkID)
	require.NotZero(t, g.shards.lists.Load())
}

func TestEachWayToCreateAForkMarksItsRoot(t *testing.T) {
	const messages = `"messages":[{"id":"m","role":"user","content":"secret"}]}`
	for _, hasUpstream := range []bool{true, false} {
		g := newFamilyRig(t, state.NewestRules, hasUpstream)
		for i, way := range [][]string{
			{"PUT", "", `{}`},
			{"PUT", "", `{}`, "If-None-Match: *"},
			{"PUT", "?created_at=2025-01-01T00:00:00.000Z", `{}`},
			{"POST", "/create", `{}`},
			{"POST", "/messages?create=true", rootMessage},
			{"POST", "/messages?create=true&window=true", rootMessage},
			{"PUT", "/messages/m?create=true", rootMessage},
			{"POST", "/messages/upsert?create=true", `{` + messages},
			{"POST", "/rewrite?create=true", `{"from_seq":1,` + messages},
		} {
			root, forkID := g.createRoot("chat" + itoa(i))
			g.succeeds(way[0], contextsPrefix+forkID+way[1], way[2], way[3:]...)
			g.purgeReaches(root, forkID)
		}
		root, forkID := g.createRoot("copied")
		g.succeeds("POST", root+"/fork", `{"id":"`+forkID+`"}`)
		g.purgeReaches(root, forkID)
	}
}

func TestForksFromBeforeTheMarksAreFound(t *testing.T) {
	const suffix = "~fork-1000-00000000000a"
	g := newFamilyRig(t, state.RulesContract, true)
	root, forkID := contextsPrefix+"old", nthFork("old", storetest.YearsAgo, 1)
	g.shards.PutOld("alice", "old", forkID, "missing"+suffix, "imported"+suffix, "reused"+suffix)
	g.shards.Raise(state.NewestRules)

	g.purgeReaches(root, forkID)
	g.purgeReaches(contextsPrefix+"missing", "missing"+suffix)
	g.succeeds("PUT", contextsPrefix+"imported?created_at=1970-01-01T00:00:01.000Z", `{}`)
	g.purgeReaches(contextsPrefix+"imported", "imported"+suffix)

	// The fork of an earlier context with the id also survives a repeated purge.
	root, _ = g.createRoot("reused")
	g.succeeds("POST", root+"/purge", "")
	g.do("POST", root+"/purge", "")
	g.ok(200, "GET", root+suffix, "")
}

// TestPurgeReachesFirstForkMadeMeanwhile forks a root after the purge has found it without a mark.
func TestPurgeReachesFirstForkMadeMeanwhile(t *testing.T) {
	g := newFamilyRig(t, state.NewestRules, true)
	for below, change := range map[string]feature.Change{
		"/purge":                {Kind: feature.PurgeContext, Context: "whole"},
		"/messages/purge?seq=1": {Kind: feature.PurgeMessage, Context: "part", Seq: 1},
	} {
		root, forkID := g.createRoot(change.Context)
		finish, err := g.forks.Begin(change)
		require.NoError(t, err)
		g.succeeds("POST", root+"/fork", `{"id":"`+forkID+`"}`)
		status, _ := g.inProcess(nodeItself, "POST", root+below, "")
		require.Equal(t, 202, status)
		require.Contains(t, g.do("GET", contextsPrefix+forkID+"/tail", "").body, "secret")
		require.NoError(t, finish())
		require.NotContains(t, g.do("GET", contextsPrefix+forkID+"/tail", "").body, "secret")
	}
}
