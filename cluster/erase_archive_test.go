package cluster

import (
	"testing"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"

	"github.com/stretchr/testify/require"
)

// The archive is the last place that is clean of a purged context: first no node may be sending
// anything of it any more. The receipt counts it.
func TestPurgeInTheArchiveComesLast(t *testing.T) { inFakeTime(t, testPurgeInTheArchiveComesLast) }

func testPurgeInTheArchiveComesLast(t *testing.T, r *rig) {
	a := r.listen("a").start(nil)
	r.waitReady("a")
	r.follows(state.NewestRules, "a")
	id := []byte("gone")
	group := state.Of(id)
	do := func(cmd []byte) {
		q := shard.AcquireRequest()
		defer shard.ReleaseRequest(q)
		q.Cmd = append(q.Cmd, cmd...)
		a.Do(group, q)
		require.Equal(t, state.CodeOK, q.Result.Code)
	}
	receipt := func() shard.Erasure {
		e, code := a.Erasure(id)
		require.Equal(t, state.CodeOK, code)
		return e
	}
	do(state.EncodePut(nil, &state.Put{ID: id, HasMetadata: true, Metadata: []byte(`{"note":"to be forgotten"}`)}))
	sent := a.Shard().BeginSending()
	do(state.PurgeInArchive(state.EncodePurge(nil, id)))
	r.wait("the text has left the files", func() bool { return !a.has("to be forgotten") })
	p := a.Shard().PurgesInArchive(group, 0)
	require.Len(t, p.Purged, 1)
	require.Less(t, p.Settled, p.Purged[0].Index, "something is on its way")
	require.Equal(t, []string{"archive", "a"}, receipt().Names)

	sent()
	r.wait("nothing is on its way", func() bool {
		p = a.Shard().PurgesInArchive(group, 0)
		return p.Settled >= p.Purged[0].Index
	})
	require.Equal(t, []string{"archive"}, receipt().Names)
	require.Zero(t, receipt().DoneMs)
	a.Shard().PurgedInArchive(group, p.Settled)
	r.wait("the receipt says done", func() bool { return receipt().DoneMs != 0 })
	require.Zero(t, a.Shard().LeftInArchive(group))
}
