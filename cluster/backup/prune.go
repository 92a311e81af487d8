package backup

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fastpaca/context-store/internal/durable"
)

// Retention says which backups to keep. A backup stays if either rule keeps it, and the newest
// always stays. The zero value keeps all.
type Retention struct {
	Count int           // the newest so many
	Age   time.Duration // those younger than this
}

// keeps reports whether the rules keep a backup, given how many newer ones stay.
func (k Retention) keeps(id string, newer int, now time.Time) bool {
	young := k.Age > 0 && id >= now.Add(-k.Age).UTC().Format(idLayout)
	return k == (Retention{}) || newer < max(k.Count, 1) || young
}

// need adds the objects of a shard to a set.
func (l *listing) need(s *shardRoot, set map[string]bool) {
	for _, name := range slices.AppendSeq(slices.Clone(l.chain), maps.Keys(l.usedBytes())) {
		set[name] = true
	}
	if s.Receipts != "" {
		set[s.Receipts] = true
	}
}

// prune deletes expired manifests, and then the objects that no manifest needs, among them those of
// interrupted runs and of manifests that were deleted by hand.
func (j *job) prune(ctx context.Context, newest *Manifest) (deleted []string, err error) {
	if err := j.checkLock(ctx); err != nil {
		return nil, err
	}
	if err := j.storage.Delete(ctx, progressKey); err != nil {
		return nil, err
	}
	if j.Keep == (Retention{}) && !j.Full && !j.interrupted {
		return nil, nil // without garbage, reading all older indexes would be wasted
	}
	expired, kept, err := j.applyRetention(ctx, newest)
	if err != nil {
		return nil, err
	}
	for _, id := range expired {
		if err := j.storage.Delete(ctx, manifestKey(id)); err != nil {
			return deleted, err
		}
		deleted = append(deleted, id)
	}
	if err := j.markNeeded(ctx, kept); err != nil {
		return deleted, err
	}
	checked := time.Time{}
	for name := range j.objects {
		// Files that a backup cannot have written are left alone.
		if hash, _, _ := strings.Cut(name, "."); j.needed[name] || !isHash(hash) || hash != name && !strings.HasSuffix(name, durable.TempSuffix) {
			continue
		}
		if time.Since(checked) > saveEvery {
			checked, err = time.Now(), j.checkLock(ctx)
		}
		if err == nil {
			err = j.storage.Delete(ctx, objectDir+"/"+name)
		}
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// applyRetention returns the ids of the backups to delete, and the roots of the older ones that
// stay. A backup with a corrupt manifest or root cannot be restored, so it does not count as kept.
// It is deleted once it is older than all that stay.
func (j *job) applyRetention(ctx context.Context, newest *Manifest) (expired []string, kept []*root, err error) {
	ids, err := j.IDs(ctx)
	if err != nil {
		return nil, nil, err
	}
	usable := 0
	for i, id := range slices.Backward(ids) {
		if !j.Keep.keeps(id, usable, newest.Started) {
			return ids[:i+1], kept, nil
		}
		m, err := j.Manifest(ctx, id)
		var top *root
		if err == nil {
			top, err = j.Repository.root(ctx, m)
		}
		if IsCorrupt(err) && id != newest.ID {
			continue
		} else if err != nil {
			return nil, nil, err
		}
		usable++
		if id != newest.ID {
			j.needed[m.Root] = true
			kept = append(kept, top)
		}
	}
	return nil, kept, nil
}

// markNeeded adds the objects of the given backups to j.needed.
func (j *job) markNeeded(ctx context.Context, roots []*root) error {
	var mu sync.Mutex
	return eachShard(ctx, workers, func(ctx context.Context, shard uint32) error {
		var largest int64
		for _, top := range roots {
			largest = max(largest, top.contextsIn(shard))
		}
		chains := int64(1 + len(roots)/indexDepth) // each begins with a whole index
		release, err := j.memory.reserve(ctx, chains*largest)
		if err != nil {
			return err
		}
		defer release()
		read := map[string]*index{} // backups share most of their chains
		for _, top := range roots {
			l, err := j.cachedListing(ctx, top.Shards[shard].Contexts, read)
			if IsCorrupt(err) {
				l = newListing() // without its index, nothing leads to the packs of this shard
			} else if err != nil {
				return err
			}
			mu.Lock()
			l.need(&top.Shards[shard], j.needed)
			mu.Unlock()
		}
		return nil
	})
}
