package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

func TestFiveNodesLoseTwo(t *testing.T) {
	inFakeTime(t, testFiveNodesLoseTwo)
}

func testFiveNodesLoseTwo(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c", "d", "e")
	a, pm := r.nodes["a"], r.nodes["a"].Map()
	d, e := r.nodes["d"].member.Load().id, r.nodes["e"].member.Load().id
	lost, key := 0, ""
	for group := range uint32(place.Shards) {
		if wanted(pm, group, d) && wanted(pm, group, e) {
			lost++
		}
	}
	for i := 0; key == "" || wanted(pm, state.Of([]byte(key)), d); i++ {
		key = fmt.Sprint("key-", i)
	}
	require.Greater(t, lost, place.Shards/5)
	reports := func(names ...string) {
		for _, name := range names {
			r.wait(name+" is ready and reports the lost shards", func() bool {
				ready, _ := r.nodes[name].Ready()
				return ready && r.nodes[name].UnavailableShards() == lost
			})
		}
	}
	r.nodes["d"].stop()
	r.nodes["e"].stop()
	reports("a", "b", "c")
	require.Equal(t, state.CodeOK, r.answer("a write", func() state.Code { return a.put(key) }))

	r.nodes["c"].stop()
	r.wait("a minority is not ready", func() bool { _, why := a.Ready(); return why == "raft_sync" })
	r.nodes["c"].start(r.seeds) // during the outage
	reports("a", "b", "c")
}

// staysUnready requires that a node is not ready for some seconds, and then gives this reason.
func (n *rigNode) staysUnready(reason string) {
	t := n.r.t
	t.Helper()
	for range 300 {
		ready, _ := n.Ready()
		require.False(t, ready, n.name)
		time.Sleep(20 * time.Millisecond)
	}
	n.r.wait(n.name+" reports "+reason, func() bool { _, why := n.Ready(); return why == reason })
}

func TestStartWaitsForEveryLink(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		var network links
		r.found(network.attach, "a", "b", "c")
		a, c := r.nodes["a"], r.nodes["c"]
		for _, breakLink := range []func(){
			func() { network.set(a, c, broken) },
			func() { network.delays.Store([2]string{c.addr, a.addr}, broken) }, // only c has a stale address
		} {
			a.stop()
			breakLink()
			a.start(r.seeds, network.attach)
			a.staysUnready("missing_link")
			r.waitReady("b", "c")
			network.set(a, c, 0)
			r.waitReady("a")
		}
	})
}

// The map names live nodes for shards that lost two of three voters: first by a move that was
// planned just before, then because both disks are replaced.
func TestQuorumIsJudgedByRealVoters(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a", "b", "c", "d", "e")
		a, d, e := r.nodes["a"], r.nodes["d"], r.nodes["e"]
		pm := a.Map()
		id := func(name string) uint64 { return pm.ByName(name).ID }
		var lost state.ShardSet
		for group := range uint32(place.Shards) {
			if wanted(pm, group, id("d")) && wanted(pm, group, id("e")) {
				lost.Add(group)
			}
		}
		restartSurvivors := func(names ...string) {
			for _, name := range names {
				r.nodes[name].stop()
				r.nodes[name].start(r.seeds)
				r.waitReady(name)
			}
			for _, name := range []string{"a", "b", "c"} {
				n := r.nodes[name]
				r.wait(name+" knows the lost shards", func() bool { return n.LostShards() == lost && n.UnavailableShards() == lost.Len() })
			}
		}
		d.wipe()
		e.wipe()
		move := place.SetReplicas{Group: lost.First(), From: pm.Set(lost.First()), To: []uint64{id("a"), id("b"), id("c")}}
		r.wait("the move is planned", func() bool { return a.decide(&move) == nil })
		restartSurvivors("a", "b") // at least one of the two is no voter of that shard

		d.start(r.seeds)
		e.start(r.seeds)
		r.wait("both have joined", func() bool { return a.Map().Departed(id("d")) && a.Map().Departed(id("e")) })
		d.staysUnready("catching_up")
		restartSurvivors("c")
	})
}

func TestOnlyACutOffNodeLosesShards(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		var network links
		r.found(network.attach, "a", "b", "c")
		a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
		network.set(a, c, broken)
		network.set(b, c, broken)
		cut := time.Now()
		r.wait("c has lost all shards", func() bool {
			require.Zero(t, a.LostShards(), "an election ends no stream")
			return c.LostShards() == state.AllShards()
		})
		require.InDelta(t, 7, time.Since(cut).Seconds(), 2) // in fake time
		network.set(a, c, 0)
		network.set(b, c, 0)
		r.wait("c is back", func() bool { return c.UnavailableShards() == 0 })
		require.Zero(t, c.LostShards())
	})
}
