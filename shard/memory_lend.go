package shard

// Model calls share the memory limit with the active contexts. What a call borrows lowers the eviction
// target, so cached contexts make room for the next calls.

// Lend takes memory for a model call, if the node has it. The caller calls repay once. Any goroutine.
func (n *Node) Lend(bytes int64) (repay func(), ok bool) {
	n.lentBytes.Add(bytes)
	repay = func() { n.lentBytes.Add(-bytes) }
	if n.memoryUse().hasLentTooMuch() {
		repay()
		return nil, false
	}
	return repay, true
}
