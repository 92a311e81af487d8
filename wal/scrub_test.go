package wal

import (
	"bytes"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/wal/walfs"

	"github.com/stretchr/testify/require"
)

// filesWith returns the files of the log that hold text.
func filesWith(t *testing.T, fs FS, text string) (found []string) {
	names, err := fs.List(testDir)
	require.NoError(t, err)
	for _, name := range names {
		f, err := fs.Open(filepath.Join(testDir, name))
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		all := make([]byte, size)
		_, err = f.ReadAt(all, 0)
		require.NoError(t, err)
		if bytes.Contains(all, []byte(text)) {
			found = append(found, name)
		}
		require.NoError(t, f.Close())
	}
	return found
}

// A pass leaves nothing of what was truncated, in live segments and in those that wait for another
// life, and everything that is live. Nobody writes meanwhile.
func TestScrubLeavesNothingOfWhatIsDead(t *testing.T) {
	for _, free := range []int{MaxFreeSegments, -1} {
		t.Run(fmt.Sprint("free segments ", free), func(t *testing.T) {
			mem := walfs.NewMem()
			o := testOptions(mem, 3)
			o.FreeSegments = free
			w, err := Open(o, nil)
			require.NoError(t, err)
			next := uint64(1)
			for range 300 { // several segments, the oldest of which group 1 pins
				commit(w, func(b *Batch) { b.Entry(0, next-1, entry(next, 1, fmt.Sprint("to be forgotten ", next))) })
				if next == 1 {
					commit(w, func(b *Batch) { b.Entry(1, 0, entry(1, 1, "stays")) })
				}
				next++
			}
			commit(w, func(b *Batch) { b.Entry(0, next-1, entry(next, 1, "behind")) })
			commit(w, func(b *Batch) { b.Snapshot(0, next-1, 1, nil) })
			require.NotEmpty(t, filesWith(t, mem, "to be forgotten"))

			pass := w.Scrub()
			require.Eventually(t, func() bool { return w.Scrubbed() >= pass }, 30*time.Second, time.Millisecond)
			require.Empty(t, filesWith(t, mem, "to be forgotten"))
			require.NotEmpty(t, filesWith(t, mem, "stays"))
			require.NoError(t, w.Close())

			w, got := recoverState(t, o)
			require.Equal(t, []Entry{entry(next, 1, "behind")}, got[0].entries)
			require.Equal(t, []Entry{entry(1, 1, "stays")}, got[1].entries)
			require.NoError(t, w.Close())
		})
	}
}

// A group that is too big to be copied forward is asked for a snapshot.
func TestScrubAsksBigGroupsForSnapshots(t *testing.T) {
	mem := walfs.NewMem()
	o := testOptions(mem, 2)
	asked := make(chan []uint32, 100)
	o.RequestSnapshot = func(groups []uint32) {
		select {
		case asked <- groups:
		default: // it repeats the request every millisecond, and must not block
		}
	}
	w, err := Open(o, nil)
	require.NoError(t, err)
	next := uint64(1)
	for ; int64(next)*100 < o.SegmentBytes; next++ {
		commit(w, func(b *Batch) { b.Entry(1, next-1, entry(next, 1, fmt.Sprintf("%0100d", next))) })
	}
	pass := w.Scrub()
	require.Equal(t, []uint32{1}, <-asked)
	require.Less(t, w.Scrubbed(), pass)
	commit(w, func(b *Batch) { b.Snapshot(1, next-1, 1, nil) })
	require.Eventually(t, func() bool { return w.Scrubbed() >= pass }, 30*time.Second, time.Millisecond)
	require.NoError(t, w.Close())
}

// A file system that has no room to write over a file, as those that never write in place when they
// are full: the file goes, and the log goes on.
func TestScrubOnAFullDisk(t *testing.T) {
	mem := walfs.NewMem()
	var full atomic.Bool
	o := testOptions(mem, 1)
	o.FS = walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
		if full.Load() && c.Op == walfs.OpWrite && int64(c.Len) == o.SegmentBytes { // zeros
			return walfs.Fault{Err: syscall.ENOSPC}
		}
		return walfs.Fault{}
	})
	w, err := Open(o, nil)
	require.NoError(t, err)
	next := uint64(1)
	write := func() {
		commit(w, func(b *Batch) { b.Entry(0, next-1, entry(next, 1, fmt.Sprint("to be forgotten ", next))) })
		next++
	}
	for range 300 {
		write()
	}
	commit(w, func(b *Batch) { b.Snapshot(0, next-1, 1, nil) })
	full.Store(true)
	pass := w.Scrub()
	require.Eventually(t, func() bool { w.pool.mu.Lock(); defer w.pool.mu.Unlock(); return w.pool.noSpace }, 30*time.Second, time.Millisecond)
	full.Store(false)
	require.Eventually(t, func() bool { return w.Scrubbed() >= pass }, 30*time.Second, time.Millisecond)
	require.Empty(t, filesWith(t, mem, "to be forgotten"))
	write()
	require.NoError(t, w.Close())
}
