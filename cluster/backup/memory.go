package backup

import (
	"context"
	"runtime"

	"golang.org/x/sync/semaphore"
)

const (
	// contextBytes is what a worker needs for each context of its shard: the entries of two indexes,
	// their JSON, and the garbage between two collections.
	contextBytes = 2560
	// workersPercent of the memory is for those indexes. The rest is for packs and responses.
	workersPercent = 75
	// packsCost is what a worker of a restore needs for its cache of packs and that cache's garbage, counted
	// in contexts.
	packsCost = 2 * cacheBytes / contextBytes
	// tailGrowth is the memory that building a context takes for each compressed byte of its tail: the
	// messages, their copies in the machine and in its record, and garbage.
	tailGrowth = 16
)

// memoryGate lets as many shards be worked on at a time as fit the memory, and at least one. Its
// zero value has no limit.
type memoryGate struct {
	contexts int64 // that fit
	free     *semaphore.Weighted

	// The rest of the memory is for the contexts that are being built. An index does not show beforehand
	// that several shards have very large ones.
	tailBytes int64
	tails     *semaphore.Weighted
}

// LimitMemory makes r work on fewer shards at a time if they are too large for a process with that
// many bytes. 0 is no limit. Call it before any other method.
func (r *Repository) LimitMemory(bytes int64) {
	if bytes <= 0 {
		return
	}
	contexts := max(bytes/100*workersPercent/contextBytes, 1)
	tailBytes := max(bytes/100*(100-workersPercent), 1)
	r.memory = memoryGate{
		contexts: contexts, free: semaphore.NewWeighted(contexts),
		tailBytes: tailBytes, tails: semaphore.NewWeighted(tailBytes),
	}
}

// reserve waits until a shard with that many contexts fits beside the others, or is alone.
func (g *memoryGate) reserve(ctx context.Context, contexts int64) (release func(), err error) {
	return acquire(ctx, g.free, min(contexts, g.contexts))
}

// reserveTail waits until a context can be built beside those of other shards, or is alone.
func (g *memoryGate) reserveTail(ctx context.Context, e *entry) (release func(), err error) {
	stored := e.Fields.Size
	for _, r := range e.Runs {
		if r.To >= e.First {
			stored += r.Size
		}
	}
	// A malformed index may have any size, and fails when the frame is read.
	return acquire(ctx, g.tails, min(max(tailGrowth*stored, 0), g.tailBytes))
}

// acquire takes n from a semaphore. A nil one has no limit.
func acquire(ctx context.Context, from *semaphore.Weighted, n int64) (release func(), err error) {
	if from == nil {
		return func() {}, nil
	}
	if err := from.Acquire(ctx, n); err != nil {
		return nil, err
	}
	return func() { from.Release(n) }, nil
}

// restoreWorkers returns how many shards a restore works on at most: one for each core, and enough to
// hide the latency of a bucket and of syncs. Each needs room for its packs.
func (r *Repository) restoreWorkers() int {
	atOnce := int64(max(runtime.GOMAXPROCS(0), workers))
	if r.memory.free != nil {
		atOnce = min(atOnce, max(r.memory.contexts/packsCost, 1))
	}
	return int(atOnce)
}

// restoreCost returns what the restore of a shard reserves. Beside its index, it holds its state until the
// snapshot is written.
func restoreCost(contexts int64) int64 { return 2*contexts + packsCost }

// contextsIn estimates the contexts of a shard without reading its index. Its places alone would be
// too many, since they include every context that was ever purged.
func (top *root) contextsIn(shard uint32) int64 {
	var places float64
	for i := range top.Shards {
		places += float64(top.Shards[i].Places)
	}
	return int64(float64(top.contexts) * float64(top.Shards[shard].Places) / max(places, 1))
}
