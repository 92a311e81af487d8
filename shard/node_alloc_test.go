//go:build !race

package shard

import (
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/fastpaca/context-store/window"
	"github.com/stretchr/testify/require"
)

// TestAllocAppendThroughNode: an append from Do through mailbox, raft, WAL and apply to its answer allocates
// nothing, pages and arena blocks aside (both are one allocation for hundreds of appends, so that the average
// rounds down to none).
func TestAllocAppendThroughNode(t *testing.T) {
	o := testOptions(walfs.OS()) // the one in memory copies a block at each write after a sync
	o.Dir = t.TempDir()
	o.SnapshotBytes = 1 << 30
	o.SegmentBytes = 64 << 20
	o.WALSoftBytes, o.WALHardBytes = 1<<30, 2<<30
	n := openNode(t, o)
	require.Equal(t, state.CodeOK, put(n, "x"))
	id := []byte("x")
	shard := state.Of(id)
	template := encodeText(nil, "x", "a message of an ordinary length, as people write them in chats")
	r := AcquireRequest()
	do := func() {
		r.Cmd = append(r.Cmd[:0], template...)
		n.Do(shard, r)
		if r.Result.Code != state.CodeOK {
			t.Fatal(r.Result.Code)
		}
	}
	for range 2000 {
		do()
	}
	require.Zero(t, testing.AllocsPerRun(2000, do))

	var v state.View
	var w window.Window
	buf := make([]byte, 0, 64<<10)
	require.Zero(t, testing.AllocsPerRun(1000, func() {
		if n.Read(id, &v) != state.CodeOK {
			t.Fatal("read")
		}
		if err := w.Build(&v, nil, &window.Request{}); err != nil {
			t.Fatal(err)
		}
		buf = w.AppendFacts(w.AppendMessages(buf[:0]))
		w.Reset()
	}))
	require.Zero(t, testing.AllocsPerRun(1000, func() {
		if n.Read(id, &v) != state.CodeOK {
			t.Fatal("read")
		}
		buf = v.AppendMessages(buf[:0], v.Last-min(v.Last, 49), v.Last)
	}))
	require.NoError(t, n.Close())
}
