package steer

import (
	"testing"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// A node whose disk hangs is near the end of the log wherever little is written, and acknowledges
// nothing: no leadership goes there.
func TestNoLeadershipForWhoDoesNotKeepUp(t *testing.T) {
	st := shard.MemberStatus{Commit: 20, Peers: []raft.PeerStatus{
		{ID: 1, Match: 20, Active: true}, {ID: 2, Match: 19, Active: true}, {ID: 3, Match: 20, Active: true, Learner: true}, {ID: 4, Match: 20},
	}}
	require.True(t, keepsUp(&st, 1, 20))
	require.True(t, keepsUp(&st, 2, 19), "an entry is on its way")
	require.False(t, keepsUp(&st, 2, 20), "it was there already when this node looked last")
	require.False(t, keepsUp(&st, 1, 0), "nobody has looked yet")
	require.False(t, keepsUp(&st, 3, 20), "a learner")
	require.False(t, keepsUp(&st, 4, 20), "nobody hears it")
	require.False(t, keepsUp(&st, 5, 20), "no member")
}

func TestSuccessor(t *testing.T) {
	fit, slow, full, stopping := Fitness{}, Fitness{Reason: Slow}, Fitness{Reason: DiskFull}, Fitness{Reason: Stopping}
	for name, c := range map[string]struct {
		nodes           [3]Fitness
		preferred, want uint64
	}{
		"the longest log":                     {[3]Fitness{stopping, fit, fit}, 0, 3},
		"the balancer's choice":               {[3]Fitness{slow, fit, fit}, 2, 2},
		"a fit node first":                    {[3]Fitness{stopping, fit, slow}, 0, 2},
		"a full node rather than an election": {[3]Fitness{stopping, full, stopping}, 0, 2},
		"all stop together":                   {[3]Fitness{stopping, stopping, stopping}, 0, 0},
		"all are unfit":                       {[3]Fitness{slow, {Reason: Freezes}, {DiskFull, true}}, 0, 0},
		"a slow node takes writes":            {[3]Fitness{full, slow, slow}, 0, 3},
		"a slow node reaches both ends":       {[3]Fitness{{Reason: MissingLink}, slow, {Reason: MissingLink}}, 0, 2},
		"no quorum has room":                  {[3]Fitness{full, fit, full}, 2, 0},
	} {
		st := &shard.MemberStatus{ID: 1, Commit: 9, Peers: []raft.PeerStatus{
			{ID: 1, Match: 9, Active: true}, {ID: 2, Match: 8, Active: true}, {ID: 3, Match: 9, Active: true},
		}}
		view := &View{Unfit: []UnfitNode{{1, c.nodes[0]}, {2, c.nodes[1]}, {3, c.nodes[2]}}}
		require.Equal(t, c.want, successor(view, st, c.preferred), name)
	}
}

// A node that leads again does not take out a replica that another leader has rebuilt since.
func TestLossIsOfOneTerm(t *testing.T) {
	var l Leads
	l.NoteLoss(Loss{Group: 7, ID: 3, Term: 5})
	require.EqualValues(t, 3, l.lostIn(7, 5))
	require.Zero(t, l.lostIn(7, 6))
	require.Zero(t, l.lostIn(8, 5))
	l.NoteLoss(Loss{Group: 7, ID: 3, Term: 6})
	require.EqualValues(t, 3, l.lostIn(7, 6))
}
