package cluster

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// TestStoppedReplicaIsSeen: a node that stopped one of its replicas for good is not ready, and the
// status of each node shows the replica, with the whole log as its lag.
func TestStoppedReplicaIsSeen(t *testing.T) { inFakeTime(t, testStoppedReplicaIsSeen) }

func testStoppedReplicaIsSeen(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	const group = 7
	c := r.nodes["c"]
	r.wait("c learns of two leaders of one term", func() bool {
		if c.Shard().Stopped(group) {
			return true
		}
		leader, term := c.Shard().Leader(group)
		for _, x := range c.Map().Nodes {
			if leader != 0 && x.Name != "c" && x.ID != leader {
				c.Shard().Deliver(x.ID, []raft.Message{{
					Type: raft.MsgHeartbeat, Group: group, From: x.ID, To: c.member.Load().id, Term: term,
				}})
			}
		}
		return false
	})
	ready, reason := c.Ready()
	require.False(t, ready)
	require.Equal(t, "shard_stopped", reason)
	var stats shard.Stats
	c.Stats(&stats)
	require.Equal(t, 1, stats.Stopped)
	r.waitReady("a", "b")
	for _, name := range []string{"a", "c"} {
		r.wait(name+" shows it", func() bool {
			var st struct {
				Nodes []struct {
					Name    string
					Lag     uint64
					Stopped []uint32
				}
				Leaders []struct{ Lag uint64 }
			}
			require.NoError(t, json.Unmarshal(r.nodes[name].AppendStatus(nil), &st))
			for _, x := range st.Nodes {
				if x.Name == "c" && (!slices.Equal(x.Stopped, []uint32{group}) || x.Lag == 0) || x.Name != "c" && len(x.Stopped) > 0 {
					return false
				}
			}
			return st.Leaders[group].Lag > 0
		})
	}
}
