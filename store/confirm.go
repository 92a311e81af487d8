package store

import "github.com/fastpaca/context-store/shard/state"

// An operation confirms its leader once, by its first read or by a commit. From then on this node has
// every write that was acknowledged before the operation began. Its later states are committed and
// no older, so further reads are linearizable without a round trip.
//
// Until then, Node.Peek may show the state of a deposed leader. That state may choose a command whose
// commit checks the choice. It never decides a response, not even a 404 or a 409, and no edit is
// planned from it.

// read fills v on the leader, as of a moment during the operation.
func (op *Op) read(v *state.View) state.Code {
	if op.confirmed {
		return op.peek(v)
	}
	return op.confirm(v)
}

// peek fills v with what this node has as the leader, and asks another node only if it must.
func (op *Op) peek(v *state.View) state.Code {
	code := op.store.Node.Peek(op.ID, v)
	if code == state.CodeNotLeader {
		return op.confirm(v)
	}
	return code
}

// confirm fills v after a round trip.
func (op *Op) confirm(v *state.View) state.Code {
	code := op.store.Node.Read(op.ID, v)
	op.confirmed = code == state.CodeOK || code == state.CodeNotFound
	return code
}

// peekHead fills View with the head of the context, as peek does.
func (op *Op) peekHead() state.Code {
	op.View.Wanted = state.HeadOnly
	code := op.peek(&op.View)
	op.View.Wanted = state.AllMessages
	return code
}
