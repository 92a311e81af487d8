package backup

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard"
)

func TestWorkersFitTheMemory(t *testing.T) {
	for _, c := range []struct{ memory, contexts, workers int64 }{
		{2 << 30, 39_000, 4}, {2 << 30, 250_000, 2}, {2 << 30, 390_000, 1}, {8 << 30, 390_000, 4}, {1, 390_000, 1}, {0, 390_000, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			var repo Repository
			repo.LimitMemory(c.memory)
			var admitted atomic.Int64
			for range workers {
				go func() {
					_, err := repo.memory.reserve(t.Context(), c.contexts)
					if err == nil {
						admitted.Add(1)
					}
				}()
			}
			synctest.Wait()
			require.Equal(t, c.workers, admitted.Load(), "%+v", c)
		})
	}
}

func TestPurgedContextsNeedNoMemory(t *testing.T) {
	top := root{contexts: 400, Shards: make([]shardRoot, 2)}
	top.Shards[0].Places = 3000
	top.Shards[1].Places = 1000
	require.EqualValues(t, 300, top.contextsIn(0))
}

// watchedStorage counts the objects that are written while a shard has all the memory.
type watchedStorage struct {
	storage
	gate      *memoryGate
	whileFull atomic.Int64
}

func (w *watchedStorage) Put(ctx context.Context, key string, data []byte) error {
	if w.gate.free.TryAcquire(1) {
		w.gate.free.Release(1)
	} else {
		w.whileFull.Add(1)
	}
	return w.storage.Put(ctx, key, data)
}

func TestShardsLargerThanTheMemory(t *testing.T) {
	s, repo := startStore(t, t.TempDir(), shard.Options{}), newRepository(t)
	repo.LimitMemory(1)
	watched := &watchedStorage{storage: repo.storage, gate: &repo.memory}
	repo.storage = watched
	for _, id := range []string{"a", sameShard("a"), "b"} {
		s.add(id, "text")
		s.backUp(repo, Options{Keep: Retention{Count: 2}})
	}
	require.GreaterOrEqual(t, watched.whileFull.Load(), int64(6), "a pack and an index of each backup")
	m, err := repo.Verify(ctx, "", nil)
	require.NoError(t, err)
	_, _, err = repo.RestoreContext(ctx, m, s.transport, ContextOptions{ID: "a", As: "copy"})
	require.NoError(t, err)
	require.Equal(t, "text", s.texts("copy"))
}
