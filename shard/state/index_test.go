package state

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/wal/walfs"
)

// requireIndex checks that the scans of the index say what the records do, and need no cold tier.
func (l *lot) requireIndex() {
	l.t.Helper()
	headers, _, err := l.m.ListHeaders(0, l.m.Len(), nil)
	require.NoError(l.t, err)
	want, waiting := []IndexEntry{}, map[string]uint64{}
	for _, c := range headers {
		var v View
		c.View(&v)
		idle := !l.m.inMemory(c)
		want = append(want, IndexEntry{c.id, v.Ext.Born, v.Last, v.Archived, v.UpdatedMs, v.Ext.TTLSeconds, c.ordinal, v.Ext.Tombstoned, idle})
		if idle && v.Last > v.Archived {
			waiting[c.id] = v.Last - v.Archived
		}
	}
	defer l.m.ReadColdWith(l.m.parking.cold)
	l.m.ReadColdWith(nil)
	got, err := l.m.Index()
	require.NoError(l.t, err)
	require.Equal(l.t, want, got)
	found := map[string]uint64{}
	l.m.EachToArchive(func(*Context) {}, func(_ uint32, id string, unarchived uint64) { found[id] = unarchived })
	require.Equal(l.t, waiting, found)
}

func indexedID(i int) []byte { return fmt.Appendf(nil, "%036d", i) }

// newIndexedLot returns a lot of idle contexts with a TTL and three fields, and a function that applies a command.
func newIndexedLot(t *testing.T, contexts int) (*lot, func(cmd []byte)) {
	l := newLot(t, 1, walfs.NewMem())
	apply := func(cmd []byte) {
		var res Result
		require.NoError(t, l.m.Apply(l.m.index+1, cmd, &res))
		require.Equal(t, CodeOK, res.Code)
	}
	for i := range contexts {
		metadata := fmt.Appendf(nil, `{"user":%d,"org":1,"title":%d}`, i/20, i)
		apply(EncodePut(nil, &Put{ID: indexedID(i), HasTTL: true, TTLSeconds: 1000, HasMetadata: true, Metadata: metadata}))
	}
	l.park(true, func() {})
	return l, apply
}

func TestIndexAfterPurges(t *testing.T) {
	l, apply := newIndexedLot(t, 1000) // their stubs fill several chunks of the snapshot
	before, entry := l.m.IndexBytes(), l.m.Newest()
	for i := 50; i < 200; i++ {
		apply(EncodePurge(nil, indexedID(i)))
	}
	apply(EncodeDelete(nil, indexedID(3)))
	apply(EncodePut(nil, &Put{ID: indexedID(60)})) // it has a birth
	l.park(true, func() {})
	for range 2 {
		l.requireIndex()
		require.Equal(t, []uint32{3, 1000}, l.m.ChangedAfter(entry))
		require.Less(t, l.m.IndexBytes(), before-2*chunkBytes)
		require.Equal(t, l.m.Bytes(), l.m.CountedIndexBytes())
		l.restart()
	}
}

func TestIndexBytesAreThoseOfTheHeap(t *testing.T) {
	suite.Sequential(t)
	heap := func() int64 {
		runtime.GC()
		runtime.GC() // the second one empties the pools
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		return int64(s.HeapAlloc)
	}
	for _, contexts := range []int{6000, 9000} {
		l, _ := newIndexedLot(t, contexts)
		require.EqualValues(t, 144*contexts, l.m.CountedIndexBytes(), "as released versions count")
		reported, with := l.m.IndexBytes(), heap()
		l.m = nil
		freed := with - heap()
		runtime.KeepAlive(l)
		t.Logf("%d contexts: %d bytes reported, %d in the heap", contexts, reported, freed)
		require.InEpsilon(t, freed, reported, 0.08)
	}
}
