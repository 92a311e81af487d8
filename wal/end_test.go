package wal

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

func cloneOf(mem *walfs.Mem) *walfs.Mem {
	return mem.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{Keep: 100})
}

// restartedLog returns a log with entries in segments 1 and 2, after a kill and after a clean stop.
func restartedLog(t *testing.T) (killed, stopped *walfs.Mem, o Options, last uint64) {
	stopped = walfs.NewMem()
	o = testOptions(stopped, 1)
	o.SegmentBytes = 64 << 10
	next := uint64(1)
	for range 2 {
		w, _ := recoverState(t, o)
		next = grow(w, next, 20, 490)
		// A start without a spare shortens the newest segment in another way.
		waitFor(t, "a spare", func() bool { return w.pool.len() > 0 })
		killed = cloneOf(stopped)
		require.NoError(t, w.Close())
	}
	return killed, stopped, o, next - 1
}

// Wherever the newest segment is cut, the log opens with all entries or not at all.
func TestTruncatedNewestSegment(t *testing.T) {
	killed, stopped, o, last := restartedLog(t)
	path := segmentPath(testDir, 2)
	for name, mem := range map[string]*walfs.Mem{"killed": killed, "stopped": stopped} {
		cuts, _, end := records(t, mem, 2)
		for at := int64(0); at < o.SegmentBytes; at += blockBytes {
			cuts = append(cuts, at)
		}
		for _, cut := range cuts {
			o.FS = cloneOf(mem)
			writeAll(t, o.FS, path, readAll(t, mem, path)[:cut])
			c := newCollector(1)
			w, err := Open(o, c)
			if err != nil {
				var rot *CorruptionError
				require.ErrorAs(t, err, &rot)
				require.Equal(t, path, rot.Path)
				require.LessOrEqual(t, cut, end, "%s: only zeros were cut off", name)
				continue
			}
			require.Equal(t, last, c.state[0].last(), "%s, cut at %d", name, cut)
			require.NoError(t, w.Close())
		}
	}
}

// A copy that was preallocated and interrupted has the right size, and zeros at its end.
func TestZeroedEndAfterACleanStop(t *testing.T) {
	_, mem, o, _ := restartedLog(t)
	offs, _, _ := records(t, mem, 2)
	b := readAll(t, mem, segmentPath(testDir, 2))
	clear(b[offs[5]:])
	writeAll(t, mem, segmentPath(testDir, 2), b)
	_, err := Open(o, nil)
	require.ErrorContains(t, err, "they were durable up to")
}

func TestMissingNewestSegment(t *testing.T) {
	killed, stopped, o, last := restartedLog(t)
	newest := segmentPath(testDir, 2)
	for _, mem := range []*walfs.Mem{killed, stopped} {
		for _, gone := range [][]string{{newest}, {newest, segmentPath(testDir, 1)}, {newest, endPath(testDir)}} {
			o.FS = cloneOf(mem)
			for _, path := range gone {
				require.NoError(t, o.FS.Remove(path))
			}
			for range 2 {
				_, err := Open(o, nil)
				var rot *CorruptionError
				require.ErrorAs(t, err, &rot, "without %v", gone)
				require.Equal(t, newest, rot.Path)
			}
			for _, path := range gone { // the failed starts have changed nothing
				writeAll(t, o.FS, path, readAll(t, mem, path))
			}
			w, got := recoverState(t, o)
			require.Equal(t, last, got[0].last())
			require.NoError(t, w.Close())
		}
	}
}

// On a full disk recovery shortens the newest segment and cannot begin another. That is no
// truncation: not with a marker, not if it cannot be written, and not if an older version has
// deleted it.
func TestShortenedSegmentIsNotTruncated(t *testing.T) {
	for _, marker := range []string{"written", "no room", "deleted", "torn"} {
		mem, _, o, last := restartedLog(t)
		names, err := mem.List(testDir)
		require.NoError(t, err)
		for _, name := range names {
			path := filepath.Join(testDir, name)
			if strings.HasSuffix(name, spareSuffix) && (path != endPath(testDir) || marker == "deleted") {
				require.NoError(t, mem.Remove(path))
			}
		}
		if marker == "torn" {
			require.NoError(t, mem.Flip(endPath(testDir), 20, 1))
		}
		o.FS = walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
			if c.Op == walfs.OpCreate || c.Op == walfs.OpWrite && marker == "no room" {
				return walfs.Fault{Err: syscall.ENOSPC}
			}
			return walfs.Fault{}
		})
		w, _ := recoverState(t, o)
		o.FS = cloneOf(mem)
		require.NoError(t, w.Close())
		require.Less(t, int64(len(readAll(t, o.FS, segmentPath(testDir, 2)))), o.SegmentBytes)
		w, got := recoverState(t, o)
		require.Equal(t, last, got[0].last(), marker)
		require.NoError(t, w.Close())
	}
}

func TestRemovedWhileOpen(t *testing.T) {
	for name, remove := range map[string]func(dir string) error{
		"directory":     os.RemoveAll,
		"moved":         func(dir string) error { return os.Rename(dir, dir+".old") },
		"older segment": func(dir string) error { return os.Remove(segmentPath(dir, 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := testOptions(OS(), 1)
			o.Dir = filepath.Join(t.TempDir(), "wal")
			fatal := make(chan error, 1)
			o.Fatal = func(err error) { fatal <- err }
			w, _ := recoverState(t, o)
			next := grow(w, 1, 3, 10)
			require.NoError(t, w.Close())
			w, _ = recoverState(t, o)
			waitFor(t, "a spare", func() bool { return w.pool.len() == 1 })
			require.NoError(t, remove(o.Dir))
			if name == "directory" { // not one more batch is done
				b := NewBatch(func(*Batch) { t.Error("a batch was reported durable in a deleted file") })
				b.Entry(0, 0, entry(next, 1, "lost"))
				w.Submit(b)
			}
			select {
			case err := <-fatal:
				require.ErrorIs(t, err, ErrRemoved)
			case <-time.After(30 * time.Second):
				t.Error("the log goes on")
			}
			require.ErrorIs(t, w.Close(), ErrRemoved)
		})
	}
}

func TestEndMarkerFormat(t *testing.T) {
	dir, want := t.TempDir(), logEnd{id: 2, salt: 3, end: 4096, sealed: true}
	file := "fpend\r\n\x00\x01\x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00" +
		"\x03\x00\x00\x00\x00\x00\x00\x00\x00\x10\x00\x00\x00\x00\x00\x00\xe5\x5f\x68\xaf"
	require.NoError(t, os.WriteFile(endPath(dir), []byte(file), 0o600))
	got, err := readEnd(walfs.OS(), dir)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, file, string(want.encode()[:endBytes]))
}
