package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// twins are a lot and a machine that keeps everything in memory, with the same log.
type twins struct {
	*lot
	whole *Machine
}

func newTwins(t *testing.T, seed uint64, ids ...string) *twins {
	// The raise is entry 1: the record that TestPieceFormat pins has the index of its last change.
	w := &twins{newLotAt(t, RulesFirst, seed, walfs.NewMem()), NewMachine(5)}
	w.apply(EncodeRaiseRules(nil, NewestRules))
	for _, id := range ids {
		w.apply(EncodePut(nil, &Put{ID: []byte(id)}))
	}
	return w
}

func (w *twins) apply(cmd []byte) {
	StampTime(cmd, testTime)
	for _, m := range []*Machine{w.m, w.whole} {
		var res Result
		require.NoError(w.t, m.Apply(m.index+1, cmd, &res))
		require.Equal(w.t, CodeOK, res.Code)
	}
}

// longTwins have one evicted context of three pieces.
func longTwins(t *testing.T) *twins {
	w := newTwins(t, 1, "chat")
	for i := range 45 {
		w.apply(encodeText(nil, "chat", strings.Repeat(fmt.Sprintf("%02d ", i), 1000)))
	}
	w.park(true, func() {})
	return w
}

// TestContextsInPiecesStayTheSame: long contexts change, also during snapshots, and come and go.
// The lot removes each record as soon as it is garbage.
func TestContextsInPiecesStayTheSame(t *testing.T) {
	for seed := range uint64(rounds(4)) {
		ids := []string{"a", "b", "c"}
		w := newTwins(t, seed, ids...)
		last := map[string]uint64{}
		change := func() {
			id := ids[w.rng.IntN(len(ids))]
			if last[id] > 0 && w.rng.IntN(8) == 0 {
				seq := 1 + w.rng.Uint64N(last[id])
				w.apply(EncodePurgeMessages(nil, []byte(id), 0, [16]byte{}, []ring.Range{{From: seq, To: seq}}))
				return
			}
			last[id]++
			w.apply(encodeText(nil, id, strings.Repeat("x", 1+w.rng.IntN(1<<(7+w.rng.IntN(10))))))
		}
		for range 80 {
			change()
			switch w.rng.IntN(6) {
			case 0, 1:
				w.park(w.rng.IntN(2) == 0, change)
			case 2:
				w.snapshot(func() {})
			case 3:
				w.restart()
			}
			w.account()
		}
		require.NotEmpty(t, w.m.parking.pieces)
		require.Equal(t, snapshotOf(t, w.whole), snapshotOf(t, w.m))
	}
}

// TestPieceFormat pins how pieces are cut and encoded, and the record that refers to them.
func TestPieceFormat(t *testing.T) {
	const want = "[{0 7f0ad31eb044900f} {0 8274e570de5e73a5} {0 c5f5425809e2f17e} {0 fa9e8bc363e2633d}]"
	require.Equal(t, want, fmt.Sprintf("%x", longTwins(t).m.ColdRefs()))
}

// TestErasedGarbageIsNoCopyOfAPiece: the cold tier lists it again after a start.
func TestErasedGarbageIsNoCopyOfAPiece(t *testing.T) {
	w, same := newTwins(t, 1, "chat"), longTwins(t)
	for _, ref := range same.m.ColdRefs() {
		require.NoError(t, w.cold.Add(ref, make([]byte, 100)))
	}
	w.m = same.whole
	w.m.ReadColdWith(w.cold.read)
	w.park(true, func() {})
	require.Equal(t, same.m.ColdRefs(), w.m.ColdRefs())
	require.Equal(t, snapshotOf(t, same.m), snapshotOf(t, w.m))
}

func TestSalvageFindsPieces(t *testing.T) {
	w := longTwins(t)
	file, _, _ := w.snapshot(func() {})
	find := func(sum uint64) []byte {
		record, _ := w.cold.read(nil, history.Ref{Sum: sum})
		return record
	}
	m, lost := SalvageSnapshot(file, Of([]byte("chat")), w.m.index, RulesContract, find, nil)
	require.Empty(t, lost)
	var want, got View
	w.whole.Lookup([]byte("chat")).View(&want)
	m.Lookup([]byte("chat")).View(&got)
	require.Equal(t, want.AppendMessages(nil, 1, 100), got.AppendMessages(nil, 1, 100))

	piece := w.m.parking.pieces[0]
	require.Empty(t, NewMachine(5).SalvageRecord(piece.Sum, find), "a piece is no context")
	w.cold.Delete(piece)
	_, lost = SalvageSnapshot(file, Of([]byte("chat")), w.m.index, RulesContract, find, nil)
	require.Equal(t, []string{"chat"}, lost)
}

// The cold tier has lost a piece of a context that is in memory. The next eviction repairs that.
func TestEvictionWritesALostPieceAgain(t *testing.T) {
	w := longTwins(t)
	w.apply(encodeText(nil, "chat", "more"))
	for _, piece := range w.m.parking.pieces {
		w.cold.Delete(piece)
	}
	w.park(true, func() {})
	require.Equal(t, snapshotOf(t, w.whole), snapshotOf(t, w.m))
}

func TestPiecesOfAChangedHeadAreNoGarbage(t *testing.T) {
	w := longTwins(t)
	w.apply(retitle("chat", 1))
	require.Equal(t, w.m.parking.pieces, w.m.ColdRefs())
}

// In the snapshot file, it would be written whole every time.
func TestHugeContextIsEvictedInPieces(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs a huge context")
	}
	w := newTwins(t, 1, "chat")
	for range wholeMax>>20 + 1 {
		w.apply(encodeText(nil, "chat", strings.Repeat("x", 1<<20)))
	}
	w.park(true, func() {})
	require.Len(t, w.m.parking.pieces, wholeMax>>20+1)
}

// In the snapshot file it would be written whole, and its pieces would become garbage.
func TestActiveContextKeepsItsPieces(t *testing.T) {
	w := longTwins(t)
	for range activeShare {
		w.apply(encodeText(nil, "chat", "more"))
	}
	w.snapshot(func() {})
	require.Len(t, w.m.parking.pieces, 3)
}

func TestSnapshotDoesNotSumUnchangedPieces(t *testing.T) {
	more := encodeText(nil, "chat", strings.Repeat("x", 15_000)) // too long for the page of an old piece
	for name, learn := range map[string]func(w *twins){
		"loaded":            func(*twins) {},
		"loaded after head": func(w *twins) { w.apply(retitle("chat", 1)) },
		"written": func(w *twins) {
			w.apply(more)
			w.m.Lookup([]byte("chat")).sums.Store(nil)
			w.snapshot(func() {})
		},
	} {
		w := longTwins(t)
		learn(w)
		w.apply(more)
		known := w.m.Lookup([]byte("chat")).sums.Load()
		require.NotNil(t, known, name)
		// Forged sums show which ones the snapshot takes over.
		var forged history.Refs
		for hash, sum := range known.byHash {
			require.True(t, w.m.parking.pieces.Has(history.Ref{Sum: sum}), name)
			known.byHash[hash] = sum + 1
			forged = append(forged, history.Ref{Sum: sum + 1})
		}
		w.snapshot(func() {})
		require.Subset(t, w.m.parking.pieces, forged, name)
	}
}
