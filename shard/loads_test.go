package shard

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

func TestLoadQueue(t *testing.T) {
	const mb = 1 << 20
	var resident atomic.Int64
	q := &loadQueue{ceiling: 100 * mb, timeout: 3 * loadStuckTicks, resident: resident.Load}
	ticks := func(n int) {
		for range n {
			q.tick()
		}
	}
	requireOutcome := func(load <-chan error, want error, why string) {
		t.Helper()
		require.Len(t, load, 1, why)
		require.Equal(t, want, <-load, why)
	}

	first, second, third := q.reserve(60*mb), q.reserve(60*mb), q.reserve(mb)
	requireOutcome(first, nil, "it fits")
	require.Empty(t, third, "it fits, but would overtake")
	require.EqualValues(t, 120*mb, q.wanted.Load())
	requireOutcome(q.reserve(smallLoadBytes), nil, "a small load never waits")
	q.ReleaseLoad(smallLoadBytes)
	ticks(loadStuckTicks)
	resident.Store(60 * mb)
	q.ReleaseLoad(60 * mb)
	require.Empty(t, second, "the first context is still in memory")
	resident.Store(0)
	ticks(1)
	requireOutcome(second, nil, "it was evicted")
	requireOutcome(third, nil, "it is next")
	q.ReleaseLoad(60 * mb)
	q.ReleaseLoad(mb)

	resident.Store(100 * mb)
	first, second = q.reserve(mb), q.reserve(mb)
	ticks(loadStuckTicks)
	requireOutcome(first, nil, "nothing can be evicted")
	ticks(2 * loadStuckTicks)
	requireOutcome(second, errNoRoom, "only one load at a time exceeds the ceiling")
	q.ReleaseLoad(mb)
	require.Zero(t, q.wanted.Load())

	for range loadQueueMax {
		q.reserve(mb)
	}
	requireOutcome(q.reserve(mb), errNoRoom, "the queue is full")
}

// Twelve idle chats of 1 MB are read at once on a node with room for three.
func TestConcurrentLoadsStayWithinTheLimit(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		const chats = 12
		o := testOptions(walfs.NewMem())
		o.ParkAfter = 4 * tickInterval
		n := openNode(t, o)
		for i := range chats {
			require.Equal(t, state.CodeOK, put(n, fmt.Sprint("c", i)))
			_, code := appendText(n, fmt.Sprint("c", i), strings.Repeat("p", 1_000_000))
			require.Equal(t, state.CodeOK, code)
		}
		parked(t, n, chats)
		require.NoError(t, n.Close())

		o.ParkAfter, o.Memory.MessageLimit = time.Hour, 4<<20
		n = openNode(t, o)
		var readers sync.WaitGroup
		for i := range chats {
			readers.Go(func() {
				code := n.Read(fmt.Append(nil, "c", i), new(state.View))
				var resident int64
				for _, g := range n.groups[:state.Shards] {
					resident += g.live.Load().Bytes()
				}
				if code != state.CodeOK || resident > o.Memory.MessageLimit {
					t.Errorf("chat %d: %v, with %d bytes in memory", i, code, resident)
				}
			})
		}
		readers.Wait()
		require.NoError(t, n.Close())
	})
}

// The chat has 400 KB. Neither these operations, nor the replay and snapshot after them, touch its pieces.
func TestHeadOperationsLeaveThePiecesAlone(t *testing.T) {
	c := newLongChat(t, state.NewestRules, 100_000)
	id := []byte(c.id)
	coldBytes := func(operate func()) (moved int) {
		c.fault = func(call walfs.Call) walfs.Fault {
			if strings.HasPrefix(call.Path, datadir.IdleDir("/data")) {
				moved += call.Len
			}
			return walfs.Fault{}
		}
		operate()
		c.fault = nil
		return moved
	}
	requireCheap := func(name string, operate func()) { require.Less(t, coldBytes(operate), 60_000, name) }
	requireCheap("rename", func() {
		c.do(state.EncodePatchMetadata(nil, id, []byte(`{"title":"new"}`)))
		c.restart()
		c.settle()
	})
	requireCheap("scans", func() {
		header, _ := c.n.Header(c.g.id, 0)
		require.Equal(t, c.id, header.ID())
	})
	requireCheap("feed", func() {
		page, err := c.g.machine.Changes(&state.ChangeQuery{Filter: state.Filter{IDs: [][]byte{id}}})
		require.NoError(t, err)
		require.Contains(t, string(page.Items[0].Event), `"title":"new"`)
	})
	require.Greater(t, coldBytes(func() { c.requireWhole(c.n) }), 180_000)
	c.settle()
	requireCheap("expiry", func() {
		c.do(state.EncodePut(nil, &state.Put{ID: id, HasTTL: true, TTLSeconds: 1}))
		c.settle()
		c.pass(1000)
		require.Equal(t, [][]byte{id}, c.n.Expired(c.g.id, 1))
		c.do(state.EncodePurgeExpired(nil, id))
	})
	c.finish()
	require.Empty(t, filesWith(t, c.disk, "message 1 of"))
}

// The snapshot finds a large chat active. It still goes to the cold tier, where it has a head.
func TestLargeActiveContextHasAHead(t *testing.T) {
	r := newMemoryRig(t, func(*Options) {})
	id := r.newID()
	r.do(encodeBudget(id, 1_000_000))
	for range 20 {
		r.do(encodeCounted(state.AppendHeader{ID: []byte(id)}, strings.Repeat("p", 250_000), 1))
	}
	r.g.snap.wanted = true
	r.run(50)
	r.restart()
	r.do(state.EncodeDelete(nil, []byte(id)))
	require.Less(t, r.g.machine.Bytes(), int64(100_000))
}

func TestCorruptPieceOfAChangedHead(t *testing.T) {
	c := newLongChat(t, state.NewestRules, 50_000)
	id := []byte(c.id)
	c.do(state.EncodePatchMetadata(nil, id, []byte(`{"title":"new"}`)))
	c.corruptPieces()
	require.Equal(t, state.CodeCorrupt, c.n.Read(id, &state.View{Wanted: state.HeadOnly}))
	header, _ := c.n.Header(c.g.id, 0)
	require.True(t, header.Corrupt())
	c.do(state.EncodePurge(nil, id))
	c.finish()
	require.Empty(t, c.n.CorruptContexts())
}
