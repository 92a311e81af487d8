package wal

import (
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/walfs"
)

// contentsOf returns the files of a log by name.
func contentsOf(t *testing.T, o Options) map[string]string {
	names, err := o.FS.List(o.Dir)
	require.NoError(t, err)
	files := map[string]string{}
	for _, name := range names {
		files[name] = string(readAll(t, o.FS, filepath.Join(o.Dir, name)))
	}
	return files
}

// Whatever the first log does next, it fails and leaves the files as the second one wrote them.
func TestSecondWriter(t *testing.T) {
	for name, next := range map[string]func(t *testing.T, first *WAL){
		"idle":     func(*testing.T, *WAL) { time.Sleep(2 * watchEvery) },
		"rotation": func(_ *testing.T, first *WAL) { first.q.ask(func(q *queue) { q.rotate = true }) },
		"erasure":  func(_ *testing.T, first *WAL) { first.Erase(secrets) },
		"scrub":    func(_ *testing.T, first *WAL) { first.Scrub() },
		"close":    func(t *testing.T, first *WAL) { require.Error(t, first.Close()) },
		"append to a reclaimed segment": func(t *testing.T, first *WAL) {
			b := NewBatch(func(*Batch) { t.Error("a batch was reported durable in a deleted file") })
			b.Entry(0, 0, entry(4, 1, "lost"))
			first.Submit(b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := testOptions(OS(), 1)
				o.Dir = t.TempDir()
				fatal := make(chan error, 1)
				o.Fatal = func(err error) { fatal <- err }
				first, _ := recoverState(t, o)
				defer first.Close()
				index := grow(first, 1, 3, 10)
				synctest.Wait()

				second, _ := recoverState(t, o)
				grow(second, index, 3, 10)
				require.NoError(t, second.Close())
				if name == "append to a reclaimed segment" {
					require.NoError(t, os.Remove(segmentPath(o.Dir, 1)))
				}
				before := contentsOf(t, o)

				next(t, first)
				synctest.Wait()
				require.Len(t, fatal, 1)
				err := <-fatal
				require.ErrorIs(t, err, errSecondWriter)
				require.NotErrorIs(t, err, ErrRemoved)
				require.ErrorIs(t, first.Close(), errSecondWriter)
				require.Equal(t, before, contentsOf(t, o))
			})
		})
	}
}

// duringReplay is a Handler that acts when it gets the first entry.
type duringReplay struct {
	*collector
	act func()
}

func (d duringReplay) Entry(uint32, uint64, Entry) { d.act() }

func TestStartSealsNothingAfterAnotherWritersRotation(t *testing.T) {
	o := testOptions(walfs.NewMem(), 1)
	first, _ := recoverState(t, o)
	next := grow(first, 1, 3, 10)
	waitFor(t, "a spare", func() bool { return first.pool.len() == 1 })
	rotate := sync.OnceFunc(func() {
		for first.activeID.Load() == 1 {
			next = grow(first, next, 1, 500)
		}
	})
	_, err := Open(o, duringReplay{newCollector(1), rotate})
	require.ErrorIs(t, err, errSecondWriter)

	require.NoError(t, first.Close())
	again, got := recoverState(t, o)
	require.Equal(t, next-1, got[0].last())
	require.NoError(t, again.Close())
}

// The check runs without a pause, so that it meets every step of a rotation.
func TestOwnRotationsAreNoSecondWriter(t *testing.T) {
	const rotations = 10_000
	o := testOptions(walfs.NewMem(), 1) // a failure of the log panics
	w, _ := recoverState(t, o)
	var done atomic.Bool
	var alarm error
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for alarm == nil && !done.Load() {
			alarm = w.checkSoleWriter()
			runtime.Gosched()
		}
	})
	data := make([]byte, w.MaxEntryBytes())
	for index := uint64(1); w.count.rotations.Load() <= rotations; index++ {
		commit(w, func(b *Batch) {
			b.Entry(0, index-1, Entry{Index: index, Term: 1, Data: data})
			b.Snapshot(0, index, 1, nil)
		})
	}
	done.Store(true)
	watcher.Wait()
	require.NoError(t, alarm)
	require.NoError(t, w.Close())
}
