package backup

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// hookedStorage calls a function before each read of an object.
type hookedStorage struct {
	storage
	beforeGet func() error
}

func (h hookedStorage) Get(ctx context.Context, key string) ([]byte, error) {
	if err := h.beforeGet(); err != nil {
		return nil, err
	}
	return h.storage.Get(ctx, key)
}

// backUpChats returns a backup of chats whose only message is their id.
func backUpChats(t *testing.T) (repo *Repository, m *Manifest, ids []string) {
	s := startStore(t, t.TempDir(), shard.Options{})
	for i := range 40 {
		ids = append(ids, fmt.Sprint("chat", i))
		s.add(ids[i], ids[i])
	}
	repo = newRepository(t)
	m = s.backUp(repo, Options{}).Manifest
	s.stop()
	return repo, m, ids
}

func TestRestoreUsesAllCoresWithinTheMemory(t *testing.T) {
	source, m, _ := backUpChats(t)
	top, err := source.root(ctx, m)
	require.NoError(t, err)
	for i := range top.Shards {
		top.Shards[i].Places = 100 // so that all seem to be equally large
	}
	even := source.compressJSON(top)
	m.Root = hashOf(even)
	require.NoError(t, source.storage.Put(ctx, objectDir+"/"+m.Root, even))
	all := min(max(runtime.GOMAXPROCS(0), workers), state.Shards)
	for _, c := range []struct {
		memory   int64
		contexts uint64
		atOnce   int
	}{{0, 40, all}, {1, 40, 1}, {400 << 20, 40, 2}, {2 << 30, 390_000 * state.Shards, 1}} {
		synctest.Test(t, func(t *testing.T) {
			var reads atomic.Int64
			stopped := errors.New("stopped")
			stop := make(chan struct{})
			repo := repositoryOn(hookedStorage{source.storage, func() error {
				if reads.Add(1) == 1 {
					return nil // the root
				}
				<-stop
				return stopped
			}}, source.location)
			repo.LimitMemory(c.memory)
			claimed := *m
			claimed.Contexts = c.contexts
			result := make(chan error)
			go func() { result <- repo.Restore(t.Context(), &claimed, t.TempDir(), nil, nil) }()
			synctest.Wait()
			atOnce := reads.Load() - 1
			close(stop)
			require.ErrorIs(t, <-result, stopped)
			require.EqualValues(t, c.atOnce, atOnce, "%+v", c)
		})
	}
}

func TestLargeContextsAreBuiltOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repo Repository
		repo.LimitMemory(1 << 30)
		runs := []*run{{frame: frame{Size: 100 << 20}, From: 1, To: 9}, {frame: frame{Size: 1 << 10}, From: 10, To: 10}}
		admitted := func(first uint64) int64 {
			var count atomic.Int64
			waiting, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range workers {
				go func() {
					release, err := repo.memory.reserveTail(waiting, &entry{First: first, Runs: runs})
					if err == nil {
						count.Add(1)
						<-waiting.Done()
						release()
					}
				}()
			}
			synctest.Wait()
			return count.Load()
		}
		require.EqualValues(t, workers, admitted(10), "older messages pass through one run at a time")
		require.EqualValues(t, 1, admitted(1))
	})
}

// One shard fails while others are half written. That must cost no context, also with --skip-corrupt.
func TestInterruptedRestoreResumes(t *testing.T) {
	source, m, ids := backUpChats(t)
	dir := t.TempDir()
	outage := errors.New("outage")
	var readsLeft atomic.Int64
	repo := repositoryOn(hookedStorage{source.storage, func() error {
		if readsLeft.Add(-1) == 0 {
			return outage
		}
		return nil
	}}, source.location)
	repo.LimitMemory(1 << 30)
	lost := func(l Loss) { t.Errorf("lost %+v", l) }
	for _, reads := range []int64{3, 6, 9} {
		readsLeft.Store(reads)
		require.ErrorIs(t, repo.Restore(ctx, m, dir, nil, lost), outage)
	}
	var progress []int
	require.NoError(t, repo.Restore(ctx, m, dir, func(shards int) { progress = append(progress, shards) }, lost))
	require.Len(t, progress, state.Shards)
	require.IsIncreasing(t, progress)
	restored := startStore(t, dir, shard.Options{})
	for _, id := range ids {
		require.Equal(t, id, restored.texts(id))
	}
}
