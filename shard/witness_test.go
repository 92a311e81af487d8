package shard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/state"
)

// listsWith reports whether a node serves a list of the witness's shard without a round.
func (c *testCluster) listsWith(id uint64, w state.Witness) bool {
	synctest.Wait()
	b := &searchBarrier{node: c.node(id), done: func(*searchBarrier) {}}
	return b.confirm(w)
}

func (c *testCluster) witness(group uint32, id uint64) state.Witness {
	return state.Witness{Shard: group, Node: id, Term: c.node(id).groups[group].termNow.Load()}
}

func TestOnlyAVoterOfTheTermIsAWitness(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 3, noSnapshots)
		c.put("x")
		group := state.Of([]byte("x"))
		leader := c.leader(group)
		follower := leader%3 + 1
		c.standsBy(group, leader, follower)
		valid := c.witness(group, follower)
		require.True(t, c.listsWith(leader, valid))
		require.False(t, c.listsWith(leader, c.witness(group, leader)), "the leader itself")
		require.False(t, c.listsWith(follower%3+1, valid), "two followers")
		for _, term := range []uint64{valid.Term - 1, valid.Term + 1} {
			require.False(t, c.listsWith(leader, state.Witness{Shard: group, Node: follower, Term: term}), "term %d", term)
		}

		change := func(change raft.Change) {
			require.NoError(t, c.node(leader).ProposeConf(group, raft.ConfChange{Changes: []raft.Change{change}}))
			time.Sleep(2 * time.Second)
		}
		c.join(4)
		change(raft.Change{Kind: raft.AddLearner, ID: 4})
		require.False(t, c.listsWith(leader, c.witness(group, 4)), "a learner")
		require.True(t, c.listsWith(leader, valid))
		change(raft.Change{Kind: raft.AddVoter, ID: 4})
		require.False(t, c.listsWith(leader, valid), "two of four voters")
		change(raft.Change{Kind: raft.RemoveNode, ID: follower})
		require.False(t, c.listsWith(leader, valid), "a removed member")
		require.True(t, c.listsWith(leader, c.witness(group, 4)))
	})
}

func TestNewLeaderAcceptsNoWitnessBeforeItCommits(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 3, noSnapshots)
		c.put("x")
		group := state.Of([]byte("x"))
		c.converge(group)
		old := c.leader(group)
		next := old%3 + 1
		loseAppends := func(lose bool) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.lose = func(m *raft.Message) bool { return lose && m.Group == group && m.Type == raft.MsgAppend }
		}
		loseAppends(true)
		require.NoError(t, c.node(old).Transfer(group, next))
		time.Sleep(500 * time.Millisecond)
		require.True(t, c.node(next).groups[group].leads.Load())
		w := c.witness(group, old)
		require.False(t, c.listsWith(next, w))

		loseAppends(false)
		c.standsBy(group, next, old)
		require.True(t, c.listsWith(next, w))
	})
}
