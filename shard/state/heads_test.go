package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/stretchr/testify/require"
)

func retitle(id string, n int) []byte {
	return EncodePatchMetadata(nil, []byte(id), fmt.Appendf(nil, `{"title":"%d"}`, n))
}

func budgetOf(id string, tokens uint64) []byte {
	return EncodePut(nil, &Put{ID: []byte(id), HasBudget: true, TokenBudget: tokens, HasPolicy: true, Policy: Policy{Strategy: Budget, Limit: DefaultKeepPPB}})
}

// longMessage appends 9 KB that count 100 tokens.
func longMessage(id, role string, n int) []byte {
	m := Message{Fields: fmt.Appendf(nil, `"role":%q,"content":"%d %s"`, role, n, strings.Repeat("x", 9000)), Tokens: 100, Flags: FlagNoMetadata}
	if role == "system" {
		m.Flags |= ring.FlagSystem
	}
	header := AppendHeader{ID: []byte(id), Count: 1, HasKey: true, Key: [16]byte{byte(n), byte(n >> 8)}}
	return AppendMessage(BeginAppend(nil, header), &m)
}

// beforePieces has f run before each piece is read.
func (l *lot) beforePieces(f func()) {
	l.m.ReadColdWith(func(dst []byte, ref history.Ref) ([]byte, error) {
		if record, _ := l.cold.read(nil, ref); bytes.HasPrefix(record, make([]byte, pieceMark)) {
			f()
		}
		return l.cold.read(dst, ref)
	})
}

// Two replicas apply one log and evict at the same times. One loads all messages before each command.
func TestHeadsGiveTheSameResultsAndFiles(t *testing.T) {
	for seed := range uint64(rounds(4)) {
		lazy, eager := newTwins(t, seed).lot, newTwins(t, seed).lot
		rng, id := rand.New(rand.NewPCG(seed, 1)), []byte("chat")
		onHeads := 0
		apply := func(cmd []byte) {
			StampTime(cmd, testTime+int64(lazy.m.index))
			eager.m.Lookup(id)
			var want, got Result
			require.NoError(t, eager.m.Apply(eager.m.index+1, cmd, &want))
			require.NoError(t, lazy.m.Apply(lazy.m.index+1, cmd, &got))
			if want.View.Ext != nil {
				require.Equal(t, string(want.View.AppendContext(nil)), string(got.View.AppendContext(nil)))
			}
			want.View, got.View = View{}, View{}
			require.Equal(t, want, got)
			onHeads += int(lazy.m.heads.count.Load())
		}
		// The window keeps a reference to the system message before its cut.
		apply(budgetOf("chat", 800))
		apply(longMessage("chat", "system", 1000))
		for i := range 20 {
			apply(longMessage("chat", "user", 1001+i))
		}
		require.NotEmpty(t, lazy.m.Lookup(id).log.Ext().Head.Msgs)
		for step := range 100 {
			commands := [][]byte{
				retitle("chat", step), EncodeGuardedPatch(nil, id, []byte(`{"a":1}`), rng.Uint64N(5)),
				EncodeDelete(nil, id), EncodeRestore(nil, id), EncodeRestore(nil, id),
				EncodePut(nil, &Put{ID: id, HasTTL: true, TTLSeconds: 60 * rng.Uint64N(3)}), EncodeHoldTTL(nil, id, holdMaxMs),
				EncodePurgeExpired(nil, id), GuardPurge(EncodePurge(nil, id), 1), // both are rejected
				budgetOf("chat", 300+rng.Uint64N(900)), longMessage("chat", "user", step), EncodeReportUsage(nil, id, 500, 600),
			}
			apply(commands[rng.IntN(len(commands))])
			switch rng.IntN(6) {
			case 0, 1:
				lazy.park(true, func() {})
				eager.park(true, func() {})
				want, _, _ := eager.snapshot(func() {})
				got, _, _ := lazy.snapshot(func() {})
				require.Equal(t, want, got, "seed %d: the stubs, with the sums of all records", seed)
			case 2:
				lazy.restart()
				eager.restart()
			case 3:
				require.Equal(t, snapshotOf(t, eager.m), snapshotOf(t, lazy.m), "seed %d", seed)
			}
			lazy.account()
		}
		require.Greater(t, onHeads, 30)
		apply(EncodePurge(nil, id))
		require.Zero(t, lazy.m.heads.count.Load())
		require.Zero(t, lazy.m.parking.count.Load())
		require.Equal(t, snapshotOf(t, eager.m), snapshotOf(t, lazy.m))
	}
}

func TestHeadChangesWhileItsMessagesAreRead(t *testing.T) {
	for name, meanwhile := range map[string]func(w *twins){
		"renamed":  func(w *twins) { w.apply(retitle("chat", 2)) },
		"appended": func(w *twins) { w.apply(encodeText(nil, "chat", "more")) },
		"evicted":  func(w *twins) { w.park(true, func() {}) },
		"purged": func(w *twins) {
			w.apply(EncodePurge(nil, []byte("chat")))
			w.snapshot(func() {})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := longTwins(t)
			w.apply(retitle("chat", 1))
			pieces := 0
			w.beforePieces(func() {
				pieces++
				if pieces == 1 {
					meanwhile(w)
				}
			})
			got := w.m.Lookup([]byte("chat"))
			require.Positive(t, pieces)
			require.True(t, got == w.m.contexts.live(0).Load())
			require.True(t, w.m.AllInMemory())
			require.Equal(t, snapshotOf(t, w.whole), snapshotOf(t, w.m))
		})
	}
}

// Readers complete heads while the loop changes, captures and evicts them.
func TestReadersBesideHeads(t *testing.T) {
	w := longTwins(t)
	var readers sync.WaitGroup
	for round := range 60 {
		w.apply(retitle("chat", round))
		for range 2 {
			readers.Go(func() {
				var v View
				w.m.Lookup([]byte("chat")).View(&v)
				if v.First != 1 || v.Ext.MetadataVersion <= uint64(2*round) {
					t.Errorf("round %d: messages from %d, metadata version %d", round, v.First, v.Ext.MetadataVersion)
				}
			})
		}
		w.apply(retitle("chat", -round))
		w.park(true, func() {})
		readers.Wait()
		w.sweep(true)
	}
	w.account()
	require.Equal(t, snapshotOf(t, w.whole), snapshotOf(t, w.m))
}

// After a spill a snapshot cuts other pieces, and the old ones become garbage. No head may rely on them.
func TestRenameDuringTheSnapshotAfterASpill(t *testing.T) {
	w := newTwins(t, 1)
	w.apply(budgetOf("chat", 300))
	for i := range 600 {
		w.apply(encodeText(nil, "chat", strings.Repeat(fmt.Sprint(i), 400)))
	}
	w.apply(EncodePut(nil, &Put{ID: []byte("chat"), HasPolicy: true, Policy: Policy{Strategy: LastN, Limit: 2}}))
	w.apply(longMessage("chat", "user", 1))
	w.park(true, func() {})
	w.m.Lookup([]byte("chat"))
	w.m.KeepTail(100)
	w.m.EndSpill(w.m.BeginSpill())
	w.snapshot(func() {
		if !w.m.Capturing() {
			w.sweep(true)
			w.apply(retitle("chat", 1))
		}
	})
	w.restart()

	require.Len(t, w.m.TakeSpilled(), 1, "a start looks for the history file")
	head, err := w.m.Load([]byte("chat"), HeadOnly)
	require.NoError(t, err)
	require.True(t, head.isHead())
	first := head.TailFrom()
	var got, want View
	w.m.Lookup([]byte("chat")).View(&got)
	w.whole.Lookup([]byte("chat")).View(&want)
	require.Equal(t, got.First, first)
	require.Equal(t, want.AppendMessages(nil, want.Last-99, want.Last), got.AppendMessages(nil, got.Last-99, got.Last))
}

// gatedLimit holds all loads back until open is closed.
type gatedLimit struct {
	open     chan struct{}
	reserved atomic.Int64
}

func (g *gatedLimit) ReserveLoad(size int64) error {
	g.reserved.Add(size)
	<-g.open
	return nil
}

func (g *gatedLimit) HasRoom(int64) bool     { return true }
func (g *gatedLimit) ReleaseLoad(size int64) { g.reserved.Add(-size) }

func TestReadersShareOneLoadThatReservesFirst(t *testing.T) {
	w := longTwins(t)
	_, size := w.m.Parked()
	var pieces atomic.Int64
	w.beforePieces(func() { pieces.Add(1) })
	limit := &gatedLimit{open: make(chan struct{})}
	w.m.LimitLoads(limit)
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() { w.m.Lookup([]byte("chat")) })
	}
	// Each reader holds the snapshot file from just before it joins the load, as the machine does.
	for w.m.parking.file.refs.Load() < 1+8 || limit.reserved.Load() == 0 {
		runtime.Gosched()
	}
	require.Equal(t, size, limit.reserved.Load())
	require.Zero(t, pieces.Load())
	close(limit.open)
	readers.Wait()
	require.EqualValues(t, len(w.m.parking.pieces), pieces.Load())
	require.Zero(t, limit.reserved.Load())
}
