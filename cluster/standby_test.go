package cluster

import (
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// Nothing expires in standby, which outlasts a restart, nor before the archive has been checked.
func TestStandbyHoldsExpiry(t *testing.T) { inFakeTime(t, testStandbyHoldsExpiry) }

func testStandbyHoldsExpiry(t *testing.T, r *rig) {
	a := r.listen("a").start(nil, func(o *Options) { o.Standby = true })
	r.waitReady("a")
	r.follows(state.NewestRules, "a")
	id := []byte("short")
	put, err := a.CallShard(&ShardCall{Op: OpSubmit, Shard: state.Of(id), Cmd: state.EncodePut(nil, &state.Put{ID: id, HasTTL: true, TTLSeconds: 1})})
	require.NoError(t, err)
	require.Equal(t, state.CodeOK, put.Code)
	r.wait("the standby is in the map", func() bool { return a.Map().Recovery.Standby == place.Requested })
	time.Sleep(1400 * time.Millisecond)
	require.Equal(t, state.CodeOK, a.get("short"))

	a.stop()
	a.start(nil, func(o *Options) { o.AwaitArchive = true })
	r.waitReady("a")
	require.Equal(t, place.Requested, a.Recovery().Standby)
	require.NoError(t, a.UpdateRecovery(func(r *place.Recovery) { r.Standby = place.Promoted }))
	time.Sleep(400 * time.Millisecond)
	require.Equal(t, state.CodeOK, a.get("short"))
	a.ArchiveChecked()
	r.wait("it expires", func() bool { return a.get("short") == state.CodeNotFound })
}
