package upkeep

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
)

// These texts share no four bytes with anything else, so Snappy does not shorten them.
const (
	secret = "Zq7vXk2WpL9yRb4N"
	kept   = "Hj3mUc8TfG5wDs6E"
)

// neighbor returns the nth other id in the shard of the chat.
func neighbor(n int) []byte {
	for i := 0; ; i++ {
		id := fmt.Appendf(nil, "neighbor-%d-%d", n, i)
		if state.Of(id) == state.Of(chat) {
			return id
		}
	}
}

// spread puts secret into every kind of file, as the chat's first and last message. A neighbor has kept there.
func (s *script) spread() {
	for _, c := range []struct {
		id   []byte
		text string
	}{{chat, secret}, {neighbor(0), kept}} {
		s.add(c.id, c.text)
		s.growContext(c.id)
		s.work()
		s.add(c.id, c.text)
	}
	s.park()
	s.apply(state.EncodePatchMetadata(nil, chat, []byte(`{}`)))
	s.add(neighbor(1), "a reason for one more snapshot")
	s.snapshot()
	require.Subset(s.t, s.foldersWith(secret), []string{"history", "idle", "wal"})
}

func TestErasureLeavesNoTextAndKeepsTheRest(t *testing.T) {
	messages := []ring.Range{{From: 1, To: 1}, {From: growth + 2, To: growth + 2}}
	for name, purge := range map[string][]byte{
		"context":  state.EncodePurge(nil, chat),
		"messages": state.EncodePurgeMessages(nil, chat, 0, [16]byte{}, messages),
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.spread()
			before := s.spilled(neighbor(0))
			s.apply(purge)
			s.erase()
			require.Equal(t, s.index, s.shard.Clean())
			s.requireErased(secret)
			require.Equal(t, before, s.spilled(neighbor(0)))
			require.Subset(t, s.foldersWith(kept), []string{"history", "idle", "wal"})
			s.requireRecords()
		})
	}
}

func TestErasureOfAnActiveChat(t *testing.T) {
	s := newScript(t)
	for range 16 {
		s.add(chat, "enough of a log for the last write to count as recent")
	}
	s.add(chat, secret)
	s.snapshot()
	require.Equal(t, []string{"snap", "wal"}, s.foldersWith(secret))
	s.purge()
	s.eraseLog()
	s.requireErased(secret)
}

func TestErasureCoversEveryHistoryFile(t *testing.T) {
	s := newScript(t)
	for range 2 {
		s.add(chat, secret)
		s.grow()
		s.work()
	}
	require.Len(t, s.paths(s.disk, "history"), 2)
	s.purge()
	s.eraseLog()
	s.requireErased(secret)
}

func TestErasureFindsAFileThatTheNodeDidNotWrite(t *testing.T) {
	s := newScript(t)
	s.spread()
	s.apply(state.EncodePurge(nil, neighbor(1)))
	s.erase() // lists the directories
	path := s.paths(s.disk, "history")[0]
	f, err := s.disk.Create(path + ".copy")
	require.NoError(t, err)
	_, err = f.WriteAt([]byte(secret), 0)
	require.NoError(t, err)
	s.purge()
	s.eraseLog()
	s.requireErased(secret)
}

// The old run has the id of the chat.
func TestErasureReplacesRunsOfTheIndex(t *testing.T) {
	s := newScript(t)
	*s.env.Parts = state.PartOptions{From: 1, RunPlaces: 2}
	id := neighbor(0)
	s.add(id, secret)
	s.park()
	s.apply(state.EncodePurge(nil, id))
	s.work()
	_, written := s.writeSnapshot() // to which the machine fails to switch
	s.shard.MaybeErase(true, written.Index)
	s.work()
	s.eraseLog()
	require.Zero(t, s.shard.Clean())
	s.add(chat, kept)
	s.snapshot()
	s.now += eraseRetry
	s.work()
	s.eraseLog()
	s.requireErased(string(id))
	s.requireRecords()
}

func TestRecordInUseIsNotConfirmedAsGarbage(t *testing.T) {
	s := newScript(t)
	s.park()
	require.ErrorIs(t, s.shard.ConfirmGarbage(s.replica.machine.ColdRefs()), errMisjudged)
}

func TestErasureWaitsForItsSnapshot(t *testing.T) {
	s := newScript(t)
	s.spread()
	s.apply(state.EncodePurge(nil, chat))
	s.work()
	s.eraseLog()
	require.Zero(t, s.shard.Clean())
	require.Contains(t, s.foldersWith(secret), "history", "a start from the older snapshot needs it")
}

func TestPurgeDuringAPassWaitsForTheNext(t *testing.T) {
	s := newScript(t)
	s.spread()
	s.apply(state.EncodePurge(nil, chat))
	first := s.index
	s.work()
	s.snapshot()
	s.apply(state.EncodePurge(nil, neighbor(0)))
	s.work()
	s.eraseLog()
	require.Contains(t, s.foldersWith(kept), "history", "the newest snapshot needs it")
	require.Equal(t, first, s.shard.Clean())
	s.erase()
	s.requireErased(kept)
	require.Equal(t, s.index, s.shard.Clean())
}

func TestFailedErasureIsNotReportedAndIsRetried(t *testing.T) {
	s := newScript(t)
	s.spread()
	s.failing = walfs.OpWrite
	s.purge()
	s.eraseLog()
	require.Contains(t, s.foldersWith(secret), "history")
	require.Zero(t, s.shard.Clean())
	s.failing = 0
	s.now += eraseRetry
	s.work()
	s.eraseLog()
	s.requireErased(secret)
	require.Equal(t, s.index, s.shard.Clean())
}

func TestExpiryIsErasedByItsDeadline(t *testing.T) {
	s := newScript(t)
	s.env.EraseDeadline = 20 * time.Second
	s.spread()
	s.apply(state.EncodePut(nil, &state.Put{ID: chat, HasTTL: true, TTLSeconds: 1}))
	s.now += 2 * time.Second
	s.apply(state.EncodePurgeExpired(nil, chat))
	s.shard.MaybeErase(true, 0)
	s.work()
	require.Zero(t, s.shard.Erasing(), "it waits for a batch")
	s.now += s.env.EraseDeadline/2 + 1
	s.erase()
	s.requireErased(secret)
}

func TestForgottenShardLeavesTheLog(t *testing.T) {
	s := newScript(t)
	s.add(chat, secret)
	s.snapshot()
	require.Contains(t, s.foldersWith(secret), "wal")
	s.shard.Forgotten()
	s.work()
	s.eraseLog()
	require.NotContains(t, s.foldersWith(secret), "wal")
}

// The disk went back to a time before an erasure that the node has reported.
func TestReturnedDiskIsErasedAgain(t *testing.T) {
	s := newScript(t)
	s.spread()
	s.apply(state.EncodePurge(nil, chat))
	s.apply(state.EncodeErased(nil, s.index, []state.NodeClean{{Node: s.env.ID, Clean: s.index}}))
	s.erase()
	s.requireErased(secret)
	require.False(t, s.shard.Returned())
}

func TestPurgeOnAFullDiskReturnsTheReserve(t *testing.T) {
	s := newScript(t)
	s.env.ReserveBytes = 1
	s.spread()
	require.True(t, s.holdsReserve())
	s.full = true
	s.purge()
	require.False(t, s.holdsReserve())
	s.eraseLog()
	s.requireErased(secret)
	require.Len(t, s.read(s.disk, reservePath(dataDir)), ReserveStep)

	s.full = false
	s.grow()
	s.work()
	require.Greater(t, s.firstInMemory(), uint64(1), "spills resume")
	for range 30 {
		s.add(chat, strings.Repeat("x", segmentBytes/10))
		s.runLog()
		require.False(t, s.wal.Full(), "the log grows again")
	}
}

func TestSpillIsDurable(t *testing.T) {
	s := newScript(t)
	s.grow()
	s.work()
	page := s.spilled(chat)
	for seq := uint64(1); seq < s.firstInMemory(); seq++ {
		require.Contains(t, page, fmt.Sprintf(`"text %d."`, seq))
	}
}

func TestTrimRemovesOnlyWhatWasArchivedLongEnough(t *testing.T) {
	const keep = time.Hour
	s := newScript(t)
	s.add(chat, kept)
	s.grow()
	s.work()
	last := s.firstInMemory() - 1
	trimAfter := func(d time.Duration) (folders []string) {
		s.TrimHistory(keep)
		s.now += d
		s.TrimHistory(keep)
		return s.foldersOn(s.disk, kept) // a trim need not be durable
	}
	require.Contains(t, trimAfter(keep), "history", "nothing is archived")
	s.apply(state.EncodeAckArchived(nil, chat, last-1, math.MaxUint64))
	require.Contains(t, trimAfter(keep), "history", "one message is not archived")
	s.apply(state.EncodeAckArchived(nil, chat, last, math.MaxUint64))
	require.Contains(t, trimAfter(keep-time.Second), "history", "the archive may still lose it")
	require.NotContains(t, trimAfter(time.Second), "history")
}

func TestCompactionDropsGarbageAndKeepsRecords(t *testing.T) {
	s := newScript(t)
	s.add(chat, kept)
	for n := range 8 {
		s.add(neighbor(n), "first")
	}
	s.park()
	before := s.paths(s.disk, "idle")
	for n := range 8 {
		s.add(neighbor(n), "second")
	}
	s.park()
	s.replica.tasks.CompactAt = 1
	s.shard.MaybeCompact(s.replica, 1)
	s.work()
	require.NotContains(t, s.paths(s.disk, "idle"), before[0])
	s.requireRecords()
}

func TestScrubRepairsHistory(t *testing.T) {
	s, other := newScript(t), newScript(t)
	for _, node := range []*script{s, other} {
		node.grow()
		node.work()
	}
	s.env.FetchMessages = func(id []byte, from, to uint64, maxBytes int) ([]byte, uint64, error) {
		return other.history.Append(nil, s.shard.id, string(id), from, to, maxBytes)
	}
	s.corrupt(s.paths(s.disk, "history")[0])
	require.NoError(t, s.shard.Scrub())
	s.work()
	require.EqualValues(t, 1, s.Stats.Healed.Load())
	require.Equal(t, other.spilled(chat), s.spilled(chat))
}

func TestScrubRepairsARecord(t *testing.T) {
	s, other := newScript(t), newScript(t)
	for _, node := range []*script{s, other} {
		node.add(chat, kept)
		node.park()
	}
	s.env.FetchRecord = func(shard uint32, ref history.Ref) ([]byte, error) { return other.Record(shard, ref), nil }
	s.corrupt(s.paths(s.disk, "idle")[0])
	require.NoError(t, s.shard.Scrub())
	s.work()
	require.EqualValues(t, 1, s.Stats.Repaired.Load())
	s.requireRecords()
}

func TestScrubRebuildsARunOfTheIndex(t *testing.T) {
	s := newScript(t)
	*s.env.Parts = state.PartOptions{From: 1, RunPlaces: 2}
	for n := range 4 {
		s.add(neighbor(n), kept)
	}
	s.park()
	s.corrupt(s.paths(s.disk, "idle")[1]) // parts follow the contexts, in a file of their own
	require.NoError(t, s.shard.Scrub())
	s.work()
	require.EqualValues(t, 1, s.Stats.Repaired.Load())
	s.requireRecords()
}
