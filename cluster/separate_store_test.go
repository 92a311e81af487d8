package cluster

import (
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// runAlone makes a stopped node that is a store of its own with so many contexts, and a seed.
func (r *rig) runAlone(name string, contexts int) *rigNode {
	n := r.listen(name).start(nil)
	r.waitReady(name)
	r.write(name, contexts, name)
	n.stop()
	r.seeds = append(r.seeds, n.addr)
	return n
}

func TestSeparateStoresAreNotReady(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		a, b, c := r.runAlone("a", 3), r.runAlone("b", 3), r.runAlone("c", 3)
		a.start(r.seeds)
		r.waitReady("a") // its seeds are down
		b.start(r.seeds).staysUnready("separate_store")
		_, why := a.Ready()
		require.Equal(t, "separate_store", why)
		require.Equal(t, 1, a.logged("separate_store"))
		r.holds("b", 3, "b") // for an export
		require.Equal(t, state.CodeStray, a.put("lost"))
		require.Equal(t, state.CodeStray, b.put("lost"))
		require.ErrorIs(t, b.Revoke([16]byte{1}, time.Now().Add(time.Hour)), ErrStray)

		b.wipe()
		b.start(r.seeds)
		r.waitReady("a", "b")
		c.start(r.seeds).staysUnready("separate_store")
		a.discovery.round()
		ready, _ := a.Ready()
		require.True(t, ready, "an established cluster keeps serving")
		r.write("later", 3, "a")
		r.holds("a", 3, "b")
	})
}

func TestRivalCountsWhileItRestarts(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		a, b := r.runAlone("a", 3), r.runAlone("b", 1)
		a.start(r.seeds)
		b.start(r.seeds).staysUnready("separate_store")
		b.stop()
		a.staysUnready("separate_store")
		r.waitReady("a")
		r.write("more", 1, "a")
	})
}

func TestNodeThatLacksASeedWritesOnceOthersJoin(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		a := r.runAlone("a", 3)
		a.start(nil, func(o *Options) { o.LacksSeed = true }).staysUnready("no_cluster_seed")
		require.Equal(t, state.CodeStray, a.put("lost"))
		r.holds("a", 3, "a")

		r.join("b", a.addr)
		r.waitReady("a", "b")
		r.write("more", 3, "a")
	})
}

func TestStrayCanRollBack(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		a := r.listen("a")
		a.start(nil, old)
		r.waitReady("a")
		a.stop()

		a.start(nil, func(o *Options) { o.LacksSeed = true }).staysUnready("no_cluster_seed")
		rules, _ := a.Rules()
		require.EqualValues(t, previousRules, rules)
		a.stop()

		a.start(nil)
		r.follows(state.NewestRules, "a")
	})
}

func TestEmptyStoreYields(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		a, b := r.runAlone("a", 3), r.runAlone("b", 0)
		a.start(r.seeds)
		b.start(r.seeds).staysUnready("separate_store")
		r.waitReady("a")
		require.Zero(t, a.logged("separate_store"))

		// A client that ignores readiness cannot make it a second store.
		require.Equal(t, state.CodeStray, b.put("b-0"))
		r.write("more", 1, "a")
	})
}

func TestUnusedStoreIsDiscarded(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		a, b := r.runAlone("a", 3), r.runAlone("b", 0)
		b.start(r.seeds)
		r.waitReady("b")
		a.start(r.seeds)
		r.wait("b gives up", b.discovery.isSuperfluous)
		b.stop()
		b.start(r.seeds)
		r.wait("b joins", func() bool { return b.ClusterID() == a.ClusterID() })
		r.holds("a", 3, "b")
		require.False(t, a.discovery.isSuperfluous())
	})
}

// The first round of discovery can end before the shards have elected their leader. The clock is
// real, because the slow disk is called under a lock.
func TestUnusedStoreThatStartsSlowlyIsNotReported(t *testing.T) {
	r := newRig(t)
	a, b := r.runAlone("a", 3), r.runAlone("b", 0)
	a.start(r.seeds)
	r.waitReady("a")
	slow := walfs.NewFaulty(wal.OS(), func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpSync {
			time.Sleep(50 * time.Millisecond)
		}
		return walfs.Fault{}
	})
	b.start(r.seeds, func(o *Options) { o.Shard.FS = slow })
	r.wait("b gives up", b.discovery.isSuperfluous)
	require.Zero(t, b.logged("separate_store"))
}
