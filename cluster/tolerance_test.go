package cluster

import (
	"testing"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

func TestToleranceOfAJointMembership(t *testing.T) {
	known := &steer.Node{
		Map: &place.Map{}, View: &steer.View{},
		Live:   func(uint64) bool { return true },
		Faulty: func(uint64, uint32) bool { return false },
	}
	f := func(from, to []uint64, want steer.Tolerance) {
		t.Helper()
		st := shard.MemberStatus{ID: 1, Role: raft.Leader, Conf: raft.Conf{Outgoing: from, Voters: to}}
		for id := range uint64(5) {
			if st.Conf.Voter(id) {
				st.Peers = append(st.Peers, raft.PeerStatus{ID: id, Active: true})
			}
		}
		report := steer.ReportOf(known.Map, &st)
		var w reportWriter
		w.begin(nil, 0)
		for group := range uint32(place.Group + 1) {
			w.group(group, &report)
		}
		var all steer.Reports
		require.NoError(t, addReport(&all, st.ID, w.end()))
		require.Equal(t, want, known.Tolerance(&all))
	}
	f(nil, []uint64{1, 2, 3}, steer.CanLoseNode)
	f([]uint64{1, 2, 3}, []uint64{1, 2, 4}, steer.CanLoseNode)
	// A rescued shard gets its copies, and elects no leader without node 1 yet.
	f([]uint64{1}, []uint64{1, 2, 3}, steer.CanLoseNothing)
	f([]uint64{1, 2, 3}, []uint64{1, 2}, steer.CanLoseNothing)
}
