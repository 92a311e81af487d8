package shard

import "github.com/fastpaca/context-store/shard/state"

// AddDue adds the contexts of a shard that need a summary to list, by this node's replica.
func (n *Node) AddDue(group uint32, list *state.DueList) {
	n.groups[group].live.Load().AddDue(list)
}
