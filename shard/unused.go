package shard

import "github.com/fastpaca/context-store/shard/state"

// Unused reports whether this node serves every shard alone, and none has ever had a context.
func (n *Node) Unused() bool { return n.servesAlone() && n.NeverHadContexts() }

// HaltUnused is Halt, and reports whether the node was Unused until then.
func (n *Node) HaltUnused() bool {
	unused := n.Unused()
	n.Halt()
	return unused && n.NeverHadContexts()
}

// NeverHadContexts reports whether no shard has applied the creation of a context. Before the
// shards serve, one may still be in a log.
func (n *Node) NeverHadContexts() bool {
	for _, g := range n.groups[:state.Shards] {
		m := g.live.Load()
		if m == nil || m.Places() > 0 {
			return false
		}
	}
	return true
}
