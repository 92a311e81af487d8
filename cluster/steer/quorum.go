package steer

import (
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// The map says which voters a group should have, and only its leader can make that true. After two
// of five disks were replaced, the map names three live nodes for shards that can never elect a
// leader. So the nodes tell each other the real voters of their groups that have none.

// Groups is what a node tells its peers about its replicas.
type Groups struct {
	Led        [place.Group/8 + 1]byte // one bit for each group that it leads
	Leaderless []*shard.Electorate
	Halted     state.ShardSet // the replicas that are stopped, or wait to be rebuilt
}

// groupsOf returns the state of a node's replicas.
func groupsOf(store *shard.Node) (groups Groups) {
	for group := range uint32(place.Group + 1) {
		if store.Leads(group) {
			groups.Led[group/8] |= 1 << (group % 8)
		} else if e := store.Electorate(group); e != nil {
			groups.Leaderless = append(groups.Leaderless, e)
		}
		// A node whose map stands still cannot route requests, so no quorum decides its readiness.
		if group != place.Group && store.Stopped(group) {
			groups.Halted.Add(group)
		}
	}
	return groups
}

// quorums merges the Groups of this node and of its connected peers.
type quorums struct {
	leaders     [place.Group + 1]uint64
	electorates [place.Group + 1]*shard.Electorate // the newest of each group
	halted      []haltedReplicas                   // nil in a healthy cluster
}

// haltedReplicas is the Groups.Halted of one node.
type haltedReplicas struct {
	node   uint64
	shards state.ShardSet
}

func (q *quorums) add(id uint64, groups *Groups) {
	for group := range q.leaders {
		if groups.Led[group/8]&(1<<(group%8)) != 0 {
			q.leaders[group] = id
		}
	}
	for _, e := range groups.Leaderless {
		if known := q.electorates[e.Group]; known == nil || known.Index < e.Index {
			q.electorates[e.Group] = e
		}
	}
	if groups.Halted.Len() > 0 {
		q.halted = append(q.halted, haltedReplicas{id, groups.Halted})
	}
}

// isHalted reports whether the replica of a shard on node id has halted.
func (n *Node) isHalted(id uint64, group uint32) bool {
	for _, halted := range n.View.halted {
		if halted.node == id && group != place.Group && halted.shards.Has(group) {
			return true
		}
	}
	return n.Faulty(id, group)
}

// Leader returns the connected node that has last claimed to lead a group, or 0.
func (v *View) Leader(group uint32) uint64 { return v.leaders[group] }

// Voters returns the voters of a group without a leader. If no replica has named them, it returns
// those of the map.
func (n *Node) Voters(group uint32) []uint64 {
	if e := n.View.electorates[group]; e != nil {
		return e.Voters
	}
	return n.Map.Set(group)
}

// hasQuorum reports whether this node is connected to a group's leader, or to enough voters to
// elect one. A halted replica does not count.
func (n *Node) hasQuorum(group uint32) bool { return n.hasQuorumAmong(group, n.Live) }

// hasQuorumAmong is hasQuorum for the nodes that match.
func (n *Node) hasQuorumAmong(group uint32, match func(id uint64) bool) bool {
	works := func(id uint64) bool { return match(id) && !n.isHalted(id, group) }
	// The leader comes first: a replica that has moved away misses it, and names outdated voters.
	if leader := n.View.leaders[group]; leader != 0 && works(leader) {
		return true
	}
	if e := n.View.electorates[group]; e != nil && len(e.Outgoing) > 0 && !isMajority(e.Outgoing, works) {
		return false
	}
	return isMajority(n.Voters(group), works)
}

// isMajority reports whether more than half of the voters match.
func isMajority(voters []uint64, match func(id uint64) bool) bool {
	count := 0
	for _, id := range voters {
		if match(id) {
			count++
		}
	}
	return 2*count > len(voters)
}

// Unavailable returns the shards that this node cannot serve, itself or through others, and those
// of them that cannot elect a leader.
func (n *Node) Unavailable() (shards, noQuorum state.ShardSet) {
	for group := range uint32(place.Shards) {
		leader, _ := n.Store.Leader(group)
		// A learner never campaigns, so it remembers a leader that has long stepped down.
		undisputed := leader != 0 && n.Live(leader) && n.View.electorates[group] == nil
		switch {
		case undisputed:
		case !n.hasQuorum(group):
			shards.Add(group)
			noQuorum.Add(group)
		case n.wanted(group) && n.Store.Leaderless(group):
			shards.Add(group) // an election is in progress
		}
	}
	return shards, noQuorum
}
