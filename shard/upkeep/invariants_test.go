package upkeep

import (
	"errors"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
)

func TestPurgeWaitsForTheLog(t *testing.T) {
	s := newScript(t)
	s.purge()
	require.Zero(t, s.shard.Clean())
	s.eraseLog()
	require.Equal(t, s.index, s.shard.Clean())
}

func TestPurgeWaitsForAnEarlierUpload(t *testing.T) {
	s := newScript(t)
	s.uploading = true
	s.purge()
	s.eraseLog()
	require.Zero(t, s.shard.Clean())
	s.uploading = false
	s.work()
	require.Equal(t, s.index, s.shard.Clean())
}

func TestPurgeRemovesOlderSnapshots(t *testing.T) {
	s := newScript(t)
	s.snapshot()
	s.purge()
	left, err := s.env.Files.Snapshots(s.shard.id)
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Equal(t, s.index, left[0].Index)
}

func TestFailedSyncOfAnErasureIsFatal(t *testing.T) {
	s := newScript(t)
	s.grow()
	s.work()
	s.failing = walfs.OpSyncDir
	s.purge()
	require.ErrorIs(t, s.fatal, syscall.EIO)
}

func TestFailedSpillKeepsItsMessages(t *testing.T) {
	s := newScript(t)
	s.failing = walfs.OpWrite
	s.grow()
	s.work()
	require.EqualValues(t, 1, s.firstInMemory())
	s.failing = 0
	s.grow()
	s.work()
	require.Greater(t, s.firstInMemory(), uint64(1))
}

func TestCompactionWaitsForASnapshot(t *testing.T) {
	s := newScript(t)
	require.True(t, s.replica.tasks.Begin(TaskSnapshot))
	s.replica.machine = nil // a compaction would read it
	s.compacts.queue.Push(s.shard)
	require.NotPanics(t, func() { s.compacts.step() })
}

// The other replica has not applied the purge yet.
func TestRepairLeavesOutPurgedText(t *testing.T) {
	s, other := newScript(t), newScript(t)
	for _, node := range []*script{s, other} {
		node.grow()
		node.work()
	}
	s.env.FetchMessages = func(id []byte, from, to uint64, maxBytes int) ([]byte, uint64, error) {
		return other.history.Append(nil, s.shard.id, string(id), from, to, maxBytes)
	}
	s.apply(state.EncodePurgeMessages(nil, chat, 0, [16]byte{}, []ring.Range{{From: 2, To: 2}}))
	require.NoError(t, s.history.Forget(s.shard.id))
	s.history.Lost(s.shard.id, errors.New("lost"))
	s.HistoryDamaged(s.shard.id, nil)
	s.work()
	page, _, err := s.history.Append(nil, s.shard.id, string(chat), 1, 3, 1<<20)
	require.NoError(t, err)
	require.Contains(t, string(page), "text 3.")
	require.NotContains(t, string(page), "text 2.")
}

// A start would begin from the file, although the machine has the chat in memory.
func TestRecordOfASnapshotFileIsNoGarbage(t *testing.T) {
	s := newScript(t)
	s.replica.machine.SweepAll(1)
	s.writeSnapshot()
	held := s.idle.Held(s.shard.id)
	require.NotEmpty(t, held)
	require.Empty(t, s.replica.machine.ColdRefs())
	require.NoError(t, s.erases.eraseRecords(s.shard))
	_, err := s.idle.Check(s.shard.id, held[0])
	require.NoError(t, err)
}
