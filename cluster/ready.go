package cluster

import (
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
)

// watchReadiness keeps the node's steer.Phase up to date, until Close.
func (n *Node) watchReadiness(m *member) {
	readiness := steer.Readiness{Joined: len(m.contacts) > 0}
	collect := func() *steer.Reports { return n.collect(m, callWait) }
	n.every(n.opt.pace.Lead, func() {
		m.phase.Store(uint32(readiness.Tick(n.uptime(), n.known(m), collect)))
	})
}

// Ready reports whether this node has its replicas and serves most shards, itself or through
// others, and if not, why. Package steer has the rules.
func (n *Node) Ready() (bool, string) {
	m := n.member.Load()
	switch {
	case n.displaced.Load():
		return false, "second_cluster"
	case n.removed.Load():
		return false, "removed"
	case m == nil, m.young.Load():
		return false, "raft_sync"
	}
	return n.known(m).Ready(steer.Phase(m.phase.Load()))
}

// UnavailableShards returns how many shards this node cannot serve, itself or through others.
func (n *Node) UnavailableShards() int {
	m := n.member.Load()
	if m == nil || n.displaced.Load() {
		return place.Shards
	}
	shards, _ := n.known(m).Unavailable()
	return shards
}
