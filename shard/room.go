package shard

// StorageFull reports whether a group that this node leads rejects appends for a reason that lasts: the
// log is full here or on too many replicas, or the index fills the memory. Pressure from active contexts
// does not count, since evictions end it.
func (n *Node) StorageFull(group uint32) bool {
	return n.wal.Full() || n.groups[group].crowded.Load() || n.IndexFull()
}
