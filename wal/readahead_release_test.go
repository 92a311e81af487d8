package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/walfs"
)

// releaseWatcher measures how many bytes of entries a handler gets between two releases.
type releaseWatcher struct {
	countingHandler
	released, most int
}

func (h *releaseWatcher) Release(done func()) {
	h.most = max(h.most, h.bytes-h.released)
	h.released = h.bytes
	done()
}

func TestReplayOfLongEntriesReleasesEachChunk(t *testing.T) {
	const entries, size = 10, 1_500_000
	o := testOptions(walfs.NewMem(), 1)
	o.SegmentBytes = 16 << 20
	w, err := Open(o, nil)
	require.NoError(t, err)
	for i := range uint64(entries) {
		commit(w, func(b *Batch) { b.Entry(0, 0, Entry{Index: i + 1, Term: 1, Data: make([]byte, size)}) })
	}
	require.NoError(t, w.Close())

	var h releaseWatcher
	w, err = Open(o, &h)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	h.Release(func() {})
	require.Equal(t, entries*size, h.bytes)
	require.LessOrEqual(t, h.most, chunkBytes+size)
}
