package cluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// replaceDisks wipes each node as soon as all are ready.
func (r *rig) replaceDisks(names ...string) {
	for _, name := range names {
		r.waitReady(names...)
		r.nodes[name].wipe()
		r.nodes[name].start(r.seeds)
	}
	r.waitReady(names...)
}

func TestDisksAreReplacedByReadiness(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a", "b", "c")
		r.write("k", 200, "a")
		r.replaceDisks("a", "b", "c")
		r.holds("k", 200, "a")
	})
}

// The first disk has the only copy until the new nodes are ready, and replicas are still moving to
// the fourth and fifth node afterwards.
func TestDisksAreReplacedWhileTheClusterGrows(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a")
		r.write("k", 200, "a")
		// One at a time, as under the pod policy OrderedReady.
		for _, name := range []string{"b", "c", "d", "e"} {
			r.seeds = append(r.seeds, r.join(name, r.nodes["a"].addr).addr)
			r.waitReady(name)
		}
		r.replaceDisks("a", "b", "c", "d", "e")
		r.holds("k", 200, "a")
	})
}

// A restart does not make a half-filled node ready, and the others do not wait for it.
func TestRestartsWhileADiskIsFilled(t *testing.T) {
	suite.AllShards(t) // 16 arrive at once, so no disk is half filled
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a", "b", "c")
		r.write("k", 100, "a")
		a, b := r.nodes["a"], r.nodes["b"]
		a.wipe()
		a.start(r.seeds)
		// The first replicas may arrive before the map, without which the reason is raft_sync.
		r.wait("a is in its map", func() bool {
			m := a.member.Load()
			return m != nil && m.machine.picture().Node(m.id) != nil
		})
		r.wait("a has some replicas", func() bool { return a.Shard() != nil && a.Shard().Applied(place.Shards*15/16) > 0 })
		_, why := a.Ready()
		require.Equal(t, "catching_up", why)
		a.stop()
		b.stop()
		b.start(r.seeds)
		r.waitReady("b", "c")
		a.start(r.seeds)
		r.waitReady("a")
		b.wipe()
		r.holds("k", 100, "c")
	})
}

func TestTwoNodesStartFromOldCopies(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a", "b", "c")
		gone, c := []byte("gone"), r.nodes["c"]
		submit := func(cmd []byte) {
			r.wait("a command", func() bool {
				result, err := c.CallShard(&ShardCall{Op: OpSubmit, Shard: state.Of(gone), Cmd: cmd})
				return err == nil && result.Code == state.CodeOK
			})
		}
		submit(state.EncodePut(nil, &state.Put{ID: gone, HasMetadata: true, Metadata: []byte(`{"note":"` + forgotten + `"}`)}))
		copies := map[*rigNode]string{r.nodes["a"]: t.TempDir(), r.nodes["b"]: t.TempDir()}
		for n, path := range copies {
			n.stop()
			require.NoError(t, os.CopyFS(path, os.DirFS(n.path)))
			n.start(r.seeds)
			r.waitReady(n.name)
		}
		r.write("k", 200, "c")
		submit(state.EncodePurge(nil, gone))
		r.wait("all have erased it", func() bool {
			return !c.Shard().Unerased(state.Of(gone)) && !r.nodes["a"].has(forgotten) && !r.nodes["b"].has(forgotten)
		})
		for n := range copies {
			n.stop()
		}
		r.wait("c leads nothing", func() bool { return c.leading() == 0 })
		for n, path := range copies {
			n.path = path
			require.True(t, n.has(forgotten))
			n.start(r.seeds)
		}
		r.holds("k", 200, "a", "b", "c")
		r.waitReady("a", "b", "c")
		for n := range copies {
			// The log says that it has erased the text, but its copy had not.
			r.wait(n.name+" erases again", func() bool { return !n.has(forgotten) })
		}
	})
}

func TestLearnerOfTheMapStartsFromAnOldCopy(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a", "b", "c", "d")
		d, old := r.nodes["d"], t.TempDir()
		require.NotContains(t, d.Map().Voters, d.member.Load().id)
		d.stop()
		require.NoError(t, os.CopyFS(old, os.DirFS(d.path)))
		d.start(r.seeds)
		r.waitReady("d")
		require.NoError(t, d.UpdateRecovery(func(r *place.Recovery) { r.BackupMs++ }))
		r.wait("d has the change", func() bool { return d.Recovery().BackupMs > 0 })
		d.stop()
		d.path = old
		d.start(r.seeds)
		r.waitReady("d")
	})
}

func TestFirstNodeLosesItsDisk(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a", "b", "c")
		r.write("k", 20, "a")
		a := r.nodes["a"]
		a.wipe()
		a.start(nil)
		r.wait("its old cluster reaches it", func() bool { return a.logged("second_cluster") == 1 })
		_, why := a.Ready()
		require.Equal(t, "second_cluster", why)
		require.Equal(t, state.CodeUnavailable, a.get("k-0"))
		require.Equal(t, state.CodeUnavailable, a.put("new"))

		a.wipe()
		a.start(r.seeds)
		r.waitReady("a")
		r.holds("k", 20, "a")
	})
}

func TestElectionsLeaveTheOthersReady(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		var network links
		r.found(network.attach, "a", "b", "c")
		a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
		network.set(a, c, broken)
		network.set(b, c, broken)
		network.set(a, b, 10*time.Millisecond) // so that an election takes time
		leaderless := 0
		for i := range 400 {
			ready, why := a.Ready()
			require.True(t, ready, fmt.Sprint(i, why))
			leaderless += a.UnavailableShards()
			time.Sleep(10 * time.Millisecond)
		}
		require.Positive(t, leaderless)
		_, why := c.Ready()
		require.Equal(t, "raft_sync", why)
	})
}

func TestFirstNodeWithASecretJoinsAgain(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		mayRejoin := func(o *Options) { o.MayRejoin = true }
		a := r.listen("a").start(nil, mayRejoin)
		r.waitReady("a")
		r.write("k", 50, "a")
		r.join("b", a.addr)
		r.join("c", a.addr)
		r.waitReady("b", "c")
		a.wipe()
		a.start(nil, mayRejoin)
		r.waitReady("a")
		r.nodes["b"].wipe()
		r.holds("k", 50, "a")
	})
}

func TestDefaultNameIsLostWithTheDisk(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		name := found.NewUUID()
		grace := func(o *Options) { o.Grace = 10 * time.Second }
		r.found(grace, name, "b", "c")
		r.write("k", 50, "b")
		a := r.nodes[name]
		a.wipe()
		a.name = ""
		a.start(nil)
		r.wait("without seeds it stops", func() bool { return a.logged("second_cluster") == 1 })
		a.wipe()
		a.start(r.seeds, grace)
		r.waitReady(name)
		r.nodes["b"].wipe()
		r.holds("k", 50, "c")
	})
}

func TestOldCopiesOfReplicasThatHaveMoved(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		grace := func(o *Options) { o.Grace = 2 * time.Second }
		r.found(grace, "a", "b", "c", "d", "e")
		a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
		old := t.TempDir()
		b.stop()
		require.NoError(t, os.CopyFS(old, os.DirFS(b.path)))
		b.start(r.seeds, grace)
		r.waitReady("b")
		for _, n := range []*rigNode{a, b} {
			id := n.member.Load().id
			n.stop()
			r.wait("its replicas have moved", func() bool { return c.Map().Load(id) == 0 })
			r.settled("c", 3)
		}
		r.write("k", 200, "c")
		b.path = old
		still := func(o *Options) { o.pace.SettleIn, o.pace.ForgetAfter = time.Hour, time.Hour }
		a.start(r.seeds, still)
		b.start(r.seeds, still)
		time.Sleep(10 * time.Second)
		r.holds("k", 200, "a", "b", "c")
		r.waitReady("a", "b", "c", "d", "e")
	})
}
