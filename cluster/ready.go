package cluster

import "github.com/fastpaca/context-store/cluster/place"

// Each shard has three replicas, however many nodes there are. When two of five nodes fail, about
// three shards in ten lose their quorum, and every survivor has a replica of some of them. If the
// survivors reported not ready, a load balancer would drop them all, and a partial outage would
// become total. A node that serves most shards therefore stays ready, and reports the rest.
// The same holds at any size for a shard that an entry has stopped on most of its nodes
// (faults.go).

// servesMost reports whether this node is ready although groups that matter to it are stopped or
// have no leader.
func (n *Node) servesMost(m *member, pm *place.Map, matters func(group uint32) bool) (bool, string) {
	members := 0
	for i := range pm.Nodes {
		if pm.Nodes[i].Member() {
			members++
		}
	}
	faults := n.knownFaults(m)
	// A node that is starting waits for each leader that can be had: whoever restarts nodes one by
	// one goes on to the next as soon as it is ready.
	wasReady := m.wasReady.Load()
	excused := func(group uint32) bool {
		switch {
		case faults.stopped(m.id, group):
			return !n.hasQuorum(m, pm, group, faults)
		case members <= place.Replicas && !faults.affect(group):
			return false // all shards have the same nodes
		}
		return m.store.Leaderless(group) && (wasReady || !n.hasQuorum(m, pm, group, faults))
	}
	ready, why := m.store.ReadyFor(func(group uint32) bool { return matters(group) && !excused(group) })
	if ready && 2*n.UnavailableShards() >= place.Shards {
		return false, "raft_sync"
	}
	return ready, why
}

// hasQuorum reports whether this node is connected to a majority of a group's voters whose replica
// has no fault.
func (n *Node) hasQuorum(m *member, pm *place.Map, group uint32, faults faultsByNode) bool {
	voters, live, up := pm.Voters, n.live(m), 0
	if group != place.Group {
		voters = pm.Set(group)
	}
	for _, id := range voters {
		if live(id) && !faults.stopped(id, group) {
			up++
		}
	}
	return 2*up > len(voters)
}

// UnavailableShards returns how many shards this node cannot serve, itself or through others. It
// asks no other node: a shard of which it has no replica counts if most of its nodes are down.
func (n *Node) UnavailableShards() (count int) {
	m := n.member.Load()
	if m == nil {
		return place.Shards
	}
	pm, faults := m.machine.picture(), n.knownFaults(m)
	for group := range uint32(place.Shards) {
		own := wanted(pm, group, m.id) && !faults.stopped(m.id, group)
		if own && m.store.Leaderless(group) || !own && !n.hasQuorum(m, pm, group, faults) {
			count++
		}
	}
	return count
}
