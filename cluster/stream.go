package cluster

import (
	"github.com/fastpaca/context-store/shard/state"
)

// Stream is httpd.Router: the context for a stream that is served from the local replica, which by then shows
// every write that was acknowledged before the call. CodeNotLeader: no replica here, use Remote.
func (n *Node) Stream(id []byte) (*state.Context, state.Code) {
	m := n.member.Load()
	if m == nil {
		return nil, state.CodeUnavailable
	}
	if n.departed(m, m.machine.picture()) {
		return nil, state.CodeUnavailable
	}
	group := state.Of(id)
	if m.store.AvoidsDisk() && !n.Local(group) {
		return nil, state.CodeNotLeader // this replica stops at the next write to an idle context
	}
	if _, code := m.store.Replica(id); code == state.CodeUnavailable {
		return nil, state.CodeNotLeader
	}
	if leader, _ := m.store.Leader(group); leader == 0 && !wanted(m.machine.picture(), group, m.id) {
		return nil, state.CodeNotLeader // what is left of a replica that has moved away
	}
	deadline := n.opt.Now().Add(forwardWait)
	index, code := n.Barrier(&m.routing, group, deadline)
	if code != state.CodeOK {
		return nil, code
	}
	if code := m.store.WaitApplied(group, index, deadline.Sub(n.opt.Now())); code != state.CodeOK {
		return nil, state.CodeNotLeader // this replica is behind; another one may not be
	}
	n.awaitExpiry(m, id)
	c, code := m.store.Replica(id)
	if code == state.CodeUnavailable {
		code = state.CodeNotLeader
	}
	return c, code
}
