package shard

import "github.com/fastpaca/context-store/shard/state"

// Peek is Read without asking another node. This node may have been deposed without knowing it, so
// the result may be stale. But it has everything that this node has read or committed before the
// call: a leader that has applied an entry of its own term has applied all earlier ones.
//
// CodeNotLeader means that only Read can tell.
func (n *Node) Peek(id []byte, v *state.View) state.Code {
	g := n.groups[state.Of(id)]
	lives := g.lives.Load()
	if !g.current.Load() || n.Overdue(id) {
		return state.CodeNotLeader
	}
	c, code := g.lookup(id, v.Wanted)
	// The replica may have been emptied during the lookup, by Forget or after a fault.
	if !g.current.Load() || g.lives.Load() != lives {
		return state.CodeNotLeader
	}
	if code == state.CodeOK {
		c.View(v)
	}
	return code
}
