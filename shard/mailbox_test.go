package shard

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/raft"
)

func TestMailboxOfASmallNodeAcceptsTheLargestEntry(t *testing.T) {
	box := newMailbox(quota.Plan{Total: quota.MinSize})
	all := func(*raft.Message) bool { return true }
	heartbeat := raft.Message{Type: raft.MsgHeartbeat}
	largest := raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{{Data: make([]byte, 17<<20)}}}
	require.Zero(t, box.deliver([]raft.Message{heartbeat, largest}, all))
	require.Equal(t, 1, box.deliver([]raft.Message{largest}, all), "the mailbox is full")
}
