package steer

import (
	"testing"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// appliedStore has applied each group up to some index, and takes node 1 for the leader of all.
type appliedStore struct {
	Store
	applied [place.Group + 1]uint64
}

func (s *appliedStore) Applied(group uint32) uint64   { return s.applied[group] }
func (*appliedStore) Leader(uint32) (id, term uint64) { return 1, 1 }

// fourthNode returns node 4 of a cluster whose groups are all on nodes 1 to 3, and their reports.
func fourthNode(state place.State, store Store) (*Node, *Reports) {
	set := []uint64{1, 2, 3}
	pm := &place.Map{Voters: set, Nodes: []place.Node{
		{ID: 1, Name: "a", State: place.Active},
		{ID: 2, Name: "b", State: place.Active},
		{ID: 3, Name: "c", State: place.Active},
		{ID: 4, Name: "d", State: state},
	}}
	for group := range pm.Replicas {
		pm.Replicas[group] = set
	}
	all := new(Reports)
	for group := range all {
		all[group] = Report{Leader: 1, Members: []MemberReport{{ID: 1}, {ID: 2}, {ID: 3}}}
	}
	return &Node{
		ID: 4, Store: store, Map: pm, View: &View{linked: set},
		Live:   func(uint64) bool { return true },
		Faulty: func(uint64, uint32) bool { return false },
	}, all
}

// Node 4 has lost its vote in a shard, and the map has given its place to node 3, which is ready
// already. If node 4 were ready too, an operator would wipe one of the two voters.
func TestStartWaitsForTheNodeThatTakesOver(t *testing.T) {
	for name, c := range map[string]struct {
		state   place.State
		applied uint64
		want    Phase
	}{
		"it is draining":         {place.Draining, 0, Starting},
		"it had a replica":       {place.Active, 9, Starting},
		"it never had a replica": {place.Active, 0, Serving},
	} {
		t.Run(name, func(t *testing.T) {
			store := new(appliedStore)
			n, all := fourthNode(c.state, store)
			var r Readiness
			tick := func() Phase { return r.Tick(0, n, func() *Reports { return all }) }

			store.applied[0] = c.applied
			all[0].Members[2].Learner = true
			require.Equal(t, c.want, tick())

			store.applied[0] = 0
			n.Map.Node(4).State = place.Active
			require.Equal(t, c.want, tick(), "without the replica and the drain")

			all[0].Leader = 0
			require.Equal(t, c.want, tick(), "during an election")

			all[0].Leader = 1
			all[0].Members[2].Learner = false
			require.Equal(t, Serving, tick())
		})
	}
}

// leaderlessStore has replicas with one membership, which know no leader.
type leaderlessStore struct {
	appliedStore
	conf raft.Conf
}

func (s *leaderlessStore) Member(_ uint32, dst *shard.MemberStatus) { dst.Conf = s.conf }

func (s *leaderlessStore) Electorate(uint32) *shard.Electorate {
	return &shard.Electorate{Voters: s.conf.Voters, Outgoing: s.conf.Outgoing}
}

// Node 4 was getting its vote in a shard when that lost its quorum. Until the change ends, the
// outgoing voters decide too, and two of them cannot spare a disk. Node 5 is the earlier disk of node 4.
func TestStartWaitsForAnInterruptedChangeOfVoters(t *testing.T) {
	for name, c := range map[string]struct {
		own, newest []uint64 // the outgoing voters by node 4's log, and by the newest
		joined      bool
		want        Phase
	}{
		"its earlier disk still votes":       {own: []uint64{1, 2, 5}, newest: []uint64{1, 2, 5}, want: Starting},
		"only a peer has the change's end":   {own: []uint64{1, 2, 5}, want: Starting},
		"its restored replica was taken out": {own: []uint64{1, 2}, newest: []uint64{1, 2}, want: Starting},
		"it may be node 3 with a new disk":   {own: []uint64{1, 2, 3}, newest: []uint64{1, 2, 3}, joined: true, want: Starting},
		"a move that loses no vote":          {own: []uint64{1, 2, 3}, newest: []uint64{1, 2, 3}, want: Serving},
		"the change has ended":               {joined: true, want: Serving},
	} {
		t.Run(name, func(t *testing.T) {
			voters := []uint64{1, 2, 4}
			n, all := fourthNode(place.Active, &leaderlessStore{conf: raft.Conf{Voters: voters, Outgoing: c.own}})
			n.Map.Nodes = append(n.Map.Nodes, place.Node{ID: 5, Name: "d", State: place.Removed})
			n.Map.NextID = 6
			n.Map.Replicas[0] = voters
			n.View.electorates[0] = &shard.Electorate{Voters: voters, Outgoing: c.newest}
			n.Faulty = func(id uint64, group uint32) bool { return group == 0 && id != n.ID }
			all[0] = Report{}

			r := Readiness{Joined: c.joined}
			require.Equal(t, c.want, r.Tick(0, n, func() *Reports { return all }))
		})
	}
}

func TestDrainEndsOnlyWhenNoGroupLacksAVoter(t *testing.T) {
	n, all := fourthNode(place.Draining, nil)
	all[0].Members[2].Learner = true
	require.False(t, isEmpty(n.Map, all, 4), "two voters")

	n.Map.NextID = 6 // node 5 has departed
	all[0].Members = append(all[0].Members, MemberReport{ID: 5})
	require.False(t, isEmpty(n.Map, all, 4), "the third voter is a lost disk")

	all[0].Members = all[1].Members
	all[0].Changing = true
	require.False(t, isEmpty(n.Map, all, 4), "the third vote is not committed")

	all[0].Changing = false
	require.True(t, isEmpty(n.Map, all, 4))
}
