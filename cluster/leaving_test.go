package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// wantsToLead reports whether the next round of balancing on n gives any shard to node id.
func wantsToLead(n *rigNode, id uint64) bool {
	m := n.member.Load()
	l := leads{n: n.Node, m: m} // it knows of no group that n leads, and so transfers none
	l.even(time.Now(), m.machine.picture())
	return slices.Contains(l.choice[:], id)
}

func TestStoppingNodeGetsNoLeadershipBack(t *testing.T) {
	inFakeTime(t, testStoppingNodeGetsNoLeadershipBack)
}

func testStoppingNodeGetsNoLeadershipBack(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
	id := a.member.Load().id
	r.wait("a is to have its share", func() bool { return wantsToLead(b, id) && wantsToLead(c, id) })

	// TestHandOver waits for the transfers. Here only the announcement matters.
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	a.HandOver(expired)
	r.wait("the others leave a out", func() bool {
		return b.isLeaving(id) && c.isLeaving(id) && !wantsToLead(b, id) && !wantsToLead(c, id)
	})

	a.stop()
	a.start(r.seeds)
	r.wait("the others reach a again", func() bool { return b.transport.Alive(id) && c.transport.Alive(id) })
	require.False(t, b.isLeaving(id) || c.isLeaving(id), "the next node to stop needs a as a successor")
	r.wait("a is to lead again", func() bool { return wantsToLead(b, id) })
}

func TestSuccessorIsNotStopping(t *testing.T) {
	now := time.Unix(1, 0)
	n := &Node{opt: Options{Now: func() time.Time { return now }, pace: defaultPace()}, transport: peer.New(peer.Config{})}
	defer n.transport.Close()
	st := &shard.MemberStatus{Commit: 9, Peers: []raft.PeerStatus{
		{ID: 1, Match: 9, Active: true}, {ID: 2, Match: 8, Active: true}, {ID: 3, Match: 9, Active: true},
	}}
	require.EqualValues(t, 3, n.successor(st, 1))
	n.noteLeaving(3)
	require.EqualValues(t, 2, n.successor(st, 1))
	n.noteLeaving(2)
	require.Zero(t, n.successor(st, 1), "nodes that stop together must not pass shards around")

	now = now.Add(leavingFor)
	require.EqualValues(t, 3, n.successor(st, 1))
}
