package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// reelectedNode is a deposed leader that has caught up, and leads again, when it first needs a quorum.
type reelectedNode struct {
	Node
	stale *state.View // what Peek shows until then
	reads int
}

func (n *reelectedNode) Peek(id []byte, v *state.View) state.Code {
	if n.stale == nil {
		return n.Node.Peek(id, v)
	}
	*v = *n.stale
	return state.CodeOK
}

func (n *reelectedNode) Read(id []byte, v *state.View) state.Code {
	n.stale = nil
	n.reads++
	return n.Node.Read(id, v)
}

func (n *reelectedNode) Do(group uint32, r *shard.Request) {
	n.stale = nil
	n.Node.Do(group, r)
}

func TestCommitChecksWhatAPeekHasShown(t *testing.T) {
	op := newOp(t)
	node := &reelectedNode{Node: op.store.Node}
	op.store.Node = node
	// missPurge begins an operation on a node that still shows a purged context.
	missPurge := func() {
		_, err := op.Append(say("first owner"))
		require.NoError(t, err)
		require.NoError(t, op.Read())
		stale := op.View
		_, err = op.Purge(Purge{})
		require.NoError(t, err)
		node.stale = &stale
		op.Reset()
		op.ID = []byte("chat")
	}
	ofBob := Write{Create: true, Body: []byte(`{"messages":[{"id":"a","role":"user","content":"Hi"}],"context":{"metadata":{"user":"bob"}}}`)}

	missPurge()
	_, err := op.Append(ofBob)
	require.NoError(t, err)
	require.NoError(t, op.Read())
	require.Contains(t, string(op.View.Ext.Metadata), "bob")
	require.Zero(t, node.reads, "each read has followed a commit")

	missPurge()
	_, err = op.Upsert(ofBob)
	require.NoError(t, err)
	require.NoError(t, op.Read())
	require.Contains(t, string(op.View.Ext.Metadata), "bob")
	require.Equal(t, 1, node.reads)

	missPurge()
	require.NoError(t, op.GuardCommit(func(*state.View) error { return nil }))
	_, err = op.Append(say("for the first owner"))
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorIs(t, op.Read(), ErrNotFound)
	require.Equal(t, 2, node.reads, "a failed commit confirms nothing")
}
