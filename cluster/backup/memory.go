package backup

import (
	"context"

	"golang.org/x/sync/semaphore"
)

const (
	// contextBytes is what a worker needs for each context of its shard: the entries of two indexes,
	// their JSON, and the garbage between two collections.
	contextBytes = 2560
	// workersPercent of the memory is for those indexes. The rest is for packs and responses.
	workersPercent = 75
)

// memoryGate lets as many shards be worked on at a time as fit the memory, and at least one. Its
// zero value has no limit.
type memoryGate struct {
	contexts int64 // that fit
	free     *semaphore.Weighted
}

// LimitMemory makes r work on fewer shards at a time if they are too large for a process with that
// many bytes. 0 is no limit. Call it before any other method.
func (r *Repository) LimitMemory(bytes int64) {
	if bytes <= 0 {
		return
	}
	contexts := max(bytes/100*workersPercent/contextBytes, 1)
	r.memory = memoryGate{contexts: contexts, free: semaphore.NewWeighted(contexts)}
}

// reserve waits until a shard with that many contexts fits beside the others, or is alone.
func (g *memoryGate) reserve(ctx context.Context, contexts int64) (release func(), err error) {
	if g.free == nil {
		return func() {}, nil
	}
	contexts = min(contexts, g.contexts)
	if err := g.free.Acquire(ctx, contexts); err != nil {
		return nil, err
	}
	return func() { g.free.Release(contexts) }, nil
}

// contextsIn estimates the contexts of a shard without reading its index. Its places alone would be
// too many, since they include every context that was ever purged.
func (top *root) contextsIn(shard uint32) int64 {
	var places float64
	for i := range top.Shards {
		places += float64(top.Shards[i].Places)
	}
	return int64(float64(top.contexts) * float64(top.Shards[shard].Places) / max(places, 1))
}
