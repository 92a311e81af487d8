package shard

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// captureAt is a complete capture of an empty shard 0 at an index.
func captureAt(index uint64) *state.Captured {
	m := state.NewMachine(0)
	m.BeginSnapshot(index, 1)
	return m.CaptureSome(1)
}

func snapshotterOn(fs wal.FS) *snapshotter {
	o := testOptions(fs)
	o.setDefaults()
	n := &Node{opt: o}
	n.idle = new(history.Idle) // these snapshots have no contexts
	return newSnapshotter(n)
}

// TestOldSnapshotOutlivesAnUnsyncedName: kill -9 between the rename of a snapshot and the sync of the directory, a
// start, and then power loss. The start must not give up the older file while the newer one's name can be lost.
func TestOldSnapshotOutlivesAnUnsyncedName(t *testing.T) {
	for seed := range uint64(40) {
		mem := walfs.NewMem()
		s := snapshotterOn(mem)
		dir := snapDir(s.node.opt.Dir)
		require.NoError(t, mem.MkdirAll(dir))
		old, _, _, err := s.write(0, captureAt(5))
		require.NoError(t, err)
		next, _, _, err := snapshotterOn(walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
			if c.Op == walfs.OpSyncDir {
				return walfs.Fault{Err: syscall.EMFILE} // stands for the kill: the sync never happened
			}
			return walfs.Fault{}
		})).write(0, captureAt(9))
		require.Error(t, err)
		require.Empty(t, next)

		groups, err := s.node.loadSnapshots()
		require.NoError(t, err)
		require.Equal(t, uint64(9), groups[0].snapIndex)
		names, err := mem.Crash(rand.New(rand.NewPCG(seed, 0)), walfs.CrashOptions{Keep: 50}).List(dir)
		require.NoError(t, err)
		found := false
		for _, name := range names {
			found = found || name == old || name == snapName(0, 9)
		}
		require.True(t, found, "seed %d: no snapshot is left, only %v", seed, names)
	}
}

// TestSnapshotIsTriedAgainAtTheSameIndex: out of descriptors between the rename and the sync of the directory. On a
// full log the index cannot move, so that the second attempt must not trip over the first one's file.
func TestSnapshotIsTriedAgainAtTheSameIndex(t *testing.T) {
	var fail atomic.Bool
	mem := walfs.NewMem()
	s := snapshotterOn(walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpSyncDir && fail.Load() {
			return walfs.Fault{Err: syscall.EMFILE}
		}
		return walfs.Fault{}
	}))
	s.node.opt.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
	require.NoError(t, mem.MkdirAll(snapDir(s.node.opt.Dir)))
	fail.Store(true)
	_, _, _, err := s.write(0, captureAt(5))
	require.ErrorIs(t, err, syscall.EMFILE)
	fail.Store(false)
	name, _, _, err := s.write(0, captureAt(5))
	require.NoError(t, err)
	names, err := mem.Crash(rand.New(rand.NewPCG(1, 0)), walfs.CrashOptions{}).List(snapDir(s.node.opt.Dir))
	require.NoError(t, err)
	require.Equal(t, []string{name}, names)
}

// TestFailedSyncOfASnapshotIsFatal: after a failed sync the next one may succeed and mean nothing (promise 7), and the
// log is cut on the word of the sync of the directory.
func TestFailedSyncOfASnapshotIsFatal(t *testing.T) {
	eio := errors.New("input/output error")
	for _, op := range []walfs.Op{walfs.OpSync, walfs.OpSyncDir} {
		mem := walfs.NewMem()
		s := snapshotterOn(walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
			if c.Op == op {
				return walfs.Fault{Err: eio}
			}
			return walfs.Fault{}
		}))
		var heard []error
		s.node.opt.Fatal = func(err error) { heard = append(heard, err) }
		require.NoError(t, mem.MkdirAll(snapDir(s.node.opt.Dir)))
		_, _, _, err := s.write(0, captureAt(5))
		require.ErrorIs(t, err, eio)
		require.Len(t, heard, 1, op.String())
		require.ErrorIs(t, heard[0], eio)
	}
}

// TestSnapshotAheadOfTheLog: a snapshot may be newer than everything in the log, in a cluster after a crash (a quorum
// of others had the entries), here because the two were copied at different times. The log goes on behind it.
func TestSnapshotAheadOfTheLog(t *testing.T) {
	mem := walfs.NewMem()
	n := openNode(t, testOptions(mem))
	require.Equal(t, state.CodeOK, put(n, "x"))
	require.NoError(t, n.Close())
	early := mem.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{Keep: 100})

	n = openNode(t, testOptions(mem))
	for i := range 200 {
		_, code := appendText(n, "x", strings.Repeat("s", 200+i))
		require.Equal(t, state.CodeOK, code)
	}
	var st Stats
	require.Eventually(t, func() bool { n.Stats(&st); return st.Snapshots > 0 }, 40*time.Second, time.Millisecond)
	require.NoError(t, n.Close())
	names, err := mem.List(snapDir("/data"))
	require.NoError(t, err)
	for _, name := range names {
		copyFile(t, early, mem, filepath.Join(snapDir("/data"), name))
	}

	n = openNode(t, testOptions(early))
	have := texts(t, n, "x")
	require.NotEmpty(t, have)
	_, code := appendText(n, "x", "more")
	require.Equal(t, state.CodeOK, code)
	require.NoError(t, n.Close())
	n = openNode(t, testOptions(early))
	require.Equal(t, append(have, "more"), texts(t, n, "x"))
	require.NoError(t, n.Close())
}

func copyFile(t *testing.T, to, from wal.FS, name string) {
	t.Helper()
	f, err := from.Open(name)
	require.NoError(t, err)
	size, err := f.Size()
	require.NoError(t, err)
	b := make([]byte, size)
	_, err = f.ReadAt(b, 0)
	require.NoError(t, err)
	w, err := to.Create(name)
	require.NoError(t, err)
	_, err = w.WriteAt(b, 0)
	require.NoError(t, err)
	require.NoError(t, w.Sync())
	require.NoError(t, to.SyncDir(filepath.Dir(name)))
}

// TestForgetThatFailsStartsNothing: a diverged group stays stopped when the disk has no room for Forget's mark, and begins anew
// when it has.
func TestForgetThatFailsStartsNothing(t *testing.T) {
	var full atomic.Bool
	o := testOptions(walfs.NewFaulty(walfs.NewMem(), func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpCreate && full.Load() && strings.HasSuffix(c.Path, leftSuffix) {
			return walfs.Fault{Err: syscall.ENOSPC}
		}
		return walfs.Fault{}
	}))
	n := openNode(t, o)
	require.Equal(t, state.CodeOK, put(n, "x"))
	id := state.Of([]byte("x"))
	g := n.groups[id]
	require.NoError(t, g.loop.call(func() {
		g.raft.StepDown()
		g.loop.diverged(g, 2, errors.New("as a test"))
	}))
	full.Store(true)
	require.ErrorIs(t, n.Forget(id), syscall.ENOSPC)
	var st MemberStatus
	n.Member(id, &st)
	require.True(t, st.Stopped)
	full.Store(false)
	require.NoError(t, n.Forget(id))
	n.Member(id, &st)
	require.False(t, st.Stopped)
	require.Zero(t, st.Last)
	require.NoError(t, n.Close())
}
