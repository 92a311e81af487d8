package shard

import (
	"fmt"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// readWith reads a context on node n with the word of another one.
func readWith(other, n *Node, id string, v *state.View) state.Code {
	group := state.Of([]byte(id))
	p := other.ReadPoint(group, n.opt.ID)
	if code := n.CatchUp(group, other.opt.ID, p, 5*time.Second); code != state.CodeOK {
		return code
	}
	c, code := n.Replica([]byte(id))
	if code == state.CodeOK {
		c.View(v)
	}
	return code
}

// standsBy waits until a follower and the group's leader can serve reads with each other's word.
func (c *testCluster) standsBy(group uint32, leader, id uint64) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		l, f := c.node(leader).ReadPoint(group, id), c.node(id).ReadPoint(group, leader)
		return l.Term != 0 && l.Term == f.Term && l.Index != Follows && f.Index == Follows
	}, 40*time.Second, time.Millisecond)
}

// TestSecondedReadsShowAcknowledged: a node shows each write that was acknowledged before the read,
// with no heartbeat in between.
func TestSecondedReadsShowAcknowledged(t *testing.T) {
	c := newTestCluster(t, 3, noSnapshots)
	c.put("x")
	group := state.Of([]byte("x"))
	lead := c.leader(group)
	for _, id := range c.ids {
		if id != lead {
			c.standsBy(group, lead, id)
		}
	}
	began := time.Now()
	for i := range 200 {
		seq, code := c.append("x", fmt.Sprint("m", i))
		require.Equal(t, state.CodeOK, code)
		for _, id := range c.ids {
			var v state.View
			if id == lead {
				continue
			}
			if readWith(c.node(lead), c.node(id), "x", &v) == state.CodeOK {
				require.GreaterOrEqual(t, v.Last, seq, "follower %d", id)
			}
			if readWith(c.node(id), c.node(lead), "x", &v) == state.CodeOK {
				require.GreaterOrEqual(t, v.Last, seq, "leader with %d", id)
			}
		}
	}
	t.Log("200 appends, each with four reads:", time.Since(began))
	other := ""
	for i := 0; other == "" || state.Of([]byte(other)) != group; i++ {
		other = fmt.Sprint("none", i)
	}
	require.Equal(t, state.CodeNotFound, readWith(c.node(lead), c.node(lead%3+1), other, new(state.View)))
}

// TestOldLeaderNamesNoIndex: followers that have another leader do not take the word of the old
// one, which believes that it still leads.
func TestOldLeaderNamesNoIndex(t *testing.T) { inFakeTime(t, testOldLeaderNamesNoIndex) }

func testOldLeaderNamesNoIndex(t *testing.T) {
	c := newTestCluster(t, 3, noSnapshots)
	c.put("x")
	group := state.Of([]byte("x"))
	old := c.leader(group)
	for _, id := range c.ids {
		if id != old {
			c.standsBy(group, old, id)
		}
	}
	c.isolate(old, true)
	next := c.leader(group, old)
	_, code := appendText(c.node(next), "x", "of the next leader")
	require.Equal(t, state.CodeOK, code)
	var v state.View
	for _, id := range c.ids {
		if id != old {
			require.Equal(t, state.CodeNotLeader, readWith(c.node(old), c.node(id), "x", &v))
			require.Equal(t, state.CodeNotLeader, readWith(c.node(id), c.node(old), "x", &v))
		}
	}
	require.Equal(t, state.CodeNotLeader, readWith(c.node(old), c.node(old), "x", &v), "its own word is not another's")
	require.Zero(t, c.node(next).ReadPoint(group, 4), "nobody knows node 4")
	c.isolate(old, false)
	c.standsBy(group, next, old)
	require.Equal(t, state.CodeOK, readWith(c.node(next), c.node(old), "x", &v))
	require.EqualValues(t, 1, v.Last)
}
