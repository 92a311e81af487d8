package cluster

import (
	"time"

	"github.com/fastpaca/context-store/shard/state"
)

// expire purges contexts whose time to live has passed, in the shards that this node leads, until
// Close. That ends their streams and tells feeds. Requests do not depend on it: see package shard.
func (n *Node) expire(m *member) {
	n.every(n.opt.pace.Lead, func() { m.store.ExpireDue(state.AllShards()) })
}

// expiryWait bounds how long a new stream waits for the expiry of its context. The clock of the
// leader may be behind that of this node.
const expiryWait = time.Second

// awaitExpiry waits until this replica has applied the expiry of a context, if that is overdue.
func (n *Node) awaitExpiry(m *member, id []byte) {
	for end := n.opt.Now().Add(expiryWait); m.store.Overdue(id) && n.opt.Now().Before(end) && n.ctx.Err() == nil; {
		n.pause(nil, retryPause)
	}
}
