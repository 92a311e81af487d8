package history

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/wal/walfs"

	"github.com/stretchr/testify/require"
)

// erase removes the contexts from all files of the shard.
func erase(s *Store, shard uint32, purged func(string) bool) error {
	for {
		if more, err := s.Erase(shard, &Purged{Context: purged}); err != nil || !more {
			return err
		}
	}
}

func isB(id string) bool { return id == "b" }

// holds says whether any complete file on the disk has something of the contexts, whatever a store
// would make of it.
func holds(t *testing.T, disk walfs.FS, purged func(string) bool) bool {
	names, err := disk.List("/h")
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, tmpSuffix) {
			continue
		}
		h, err := openFile(disk, "/h", name)
		require.NoError(t, err, name)
		has, err := new(Store).hasAny(h, &Purged{Context: purged})
		require.NoError(t, err)
		h.release()
		if has {
			return true
		}
	}
	return false
}

func TestEraseLeavesTheOthers(t *testing.T) {
	disk := walfs.NewMem()
	s := open(t, Options{FS: disk, Dir: "/h"})
	m := model{}
	for round := range 4 {
		for range 5 {
			require.NoError(t, spill(s, 0, m, 3, 20))
		}
		require.True(t, holds(t, disk, isB))
		before, err := s.Transfer(0, nil)
		require.NoError(t, err)
		require.NoError(t, erase(s, 0, isB))
		require.False(t, holds(t, disk, isB), "round %d", round)
		delete(m, "b")
		check(t, s, 0, m)
		has, err := s.Has(0, "b", 1)
		require.NoError(t, err)
		require.False(t, has)

		// A replica that hears of the purge and gets the history from one that has not erased it
		// yet.
		whole, err := io.ReadAll(before)
		require.NoError(t, err)
		require.NoError(t, before.Close())
		other := walfs.NewMem()
		to := open(t, Options{FS: other, Dir: "/h"})
		require.NoError(t, to.Receive(0, bytes.NewReader(whole), &Purged{Context: isB}))
		require.False(t, holds(t, other, isB))
		check(t, to, 0, m)
		to.Close()
		if round == 2 {
			_, err := s.Merge(0)
			require.NoError(t, err)
		}
	}
	s.Close()
	s = open(t, Options{FS: disk, Dir: "/h"})
	check(t, s, 0, m)
	s.Close()
}

// TestEraseRemovesUnfinishedFiles: a writer that failed may also have failed to remove its file.
func TestEraseRemovesUnfinishedFiles(t *testing.T) {
	disk := walfs.NewMem()
	s := open(t, Options{FS: disk, Dir: "/h"})
	defer s.Close()
	own, other := tmpName(fileName(0, 1, 1)), tmpName(fileName(1, 1, 1))
	for _, name := range []string{own, other} {
		_, err := disk.Create("/h/" + name)
		require.NoError(t, err)
	}
	require.NoError(t, erase(s, 0, isB))
	names, err := disk.List("/h")
	require.NoError(t, err)
	require.Equal(t, []string{other}, names)
}

// TestCrashAtEveryOperationOfErase: what was not purged is there after each crash. What was is gone
// once Erase has returned, also where the power fails right after that.
func TestCrashAtEveryOperationOfErase(t *testing.T) {
	suite.Sequential(t)
	for at := 1; ; at++ {
		mem := walfs.NewMem()
		m := model{}
		s, err := Open(Options{FS: mem, Dir: "/h", Shards: 1})
		require.NoError(t, err)
		for range 3 {
			require.NoError(t, spill(s, 0, m, 2, 9))
		}
		s.Close()
		boom := errors.New("crash")
		count := 0
		fs := walfs.NewFaulty(mem, func(walfs.Call) walfs.Fault {
			if count++; count >= at {
				return walfs.Fault{Err: boom}
			}
			return walfs.Fault{}
		})
		s, err = Open(Options{FS: fs, Dir: "/h", Shards: 1})
		if err == nil {
			err = erase(s, 0, isB)
			s.Close()
		}
		left := mem.Crash(rand.New(rand.NewPCG(7, uint64(at))), walfs.CrashOptions{Keep: 50, Tear: 50})
		if err == nil {
			require.False(t, holds(t, left, isB))
		} else {
			require.ErrorIs(t, err, boom)
		}
		s, oerr := Open(Options{FS: left, Dir: "/h", Shards: 1})
		require.NoError(t, oerr, "operation %d", at)
		require.NoError(t, erase(s, 0, isB))
		require.False(t, holds(t, left, isB))
		delete(m, "b")
		check(t, s, 0, m)
		s.Close()
		if err == nil {
			require.Greater(t, at, 50)
			return
		}
	}
}

// A damaged file may hold what is to go. What heals it takes its place also at the next start,
// although contexts had been erased from it.
func TestEraseWaitsForDamagedHistory(t *testing.T) {
	disk := walfs.NewMem()
	s := open(t, Options{FS: disk, Dir: "/h", Heal: true})
	m := model{}
	require.NoError(t, spill(s, 0, m, 0, 30))
	require.NoError(t, spill(s, 0, m, 0, 30))
	require.NoError(t, erase(s, 0, isB))
	delete(m, "b")
	spoil(t, disk, erasedName(0, 1, 1, 1), 100)
	_, _, err := s.Append(nil, 0, "a", 1, 60, 1<<20)
	var damaged *DamagedError
	require.ErrorAs(t, err, &damaged)
	require.True(t, s.Condemn(0, damaged))
	require.ErrorIs(t, erase(s, 0, isB), ErrDamaged)
	fill(t, s, m)
	check(t, s, 0, m)
	s.Close()
	s = open(t, Options{FS: disk, Dir: "/h", Heal: true})
	check(t, s, 0, m)
	require.NoError(t, erase(s, 0, isB))
	s.Close()
}
