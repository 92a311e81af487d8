package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/fastpaca/context-store/shard/state"
)

// loadWorkers bounds the shards whose contexts are loaded at a time. Each has one request in flight,
// and up to cacheBytes of packs.
const loadWorkers = 8

// Outcome is the result of restoring one context.
type Outcome struct {
	ID       string // in the backup
	Messages uint64
	Missing  uint64 // messages that were only in the archive, and are restored as erased
	Err      error
	// Present says that Err only means that the store has this very context: an earlier run has
	// restored it, or it was never purged.
	Present bool
}

// RestoreContexts brings contexts from a backup into a running store. It calls report once for each
// id, one call at a time, and continues after a context that has failed. It stops if the repository
// cannot be read. After an interruption the same call resumes.
func (r *Repository) RestoreContexts(ctx context.Context, m *Manifest, store Transport, ids []string, opt ContextOptions, report func(Outcome)) error {
	wanted := map[uint32]map[string]bool{} // by shard
	for _, id := range ids {
		if err := cmp.Or(CheckID(id), CheckID(cmp.Or(opt.As, id))); err != nil {
			return err
		}
		shard := state.Of([]byte(id))
		if wanted[shard] == nil {
			wanted[shard] = map[string]bool{}
		}
		wanted[shard][id] = true
	}
	top, err := r.root(ctx, m)
	if err != nil {
		return err
	}
	var mu sync.Mutex
	reportAlone := func(o Outcome) {
		mu.Lock()
		defer mu.Unlock()
		report(o)
	}
	return eachShard(ctx, loadWorkers, func(ctx context.Context, shard uint32) error {
		left := wanted[shard]
		if len(left) == 0 {
			return nil
		}
		release, err := r.memory.reserve(ctx, top.contextsIn(shard))
		if err != nil {
			return err
		}
		defer release()
		index, err := r.listing(ctx, top.Shards[shard].Contexts)
		if err == nil {
			shared := contextLoad{ContextOptions: opt, packs: &packReader{Repository: r}, store: store, rules: top.Rules}
			err = restoreEntries(ctx, shared, index.sorted(), left, reportAlone)
		}
		if err != nil && !IsCorrupt(err) {
			return err
		}
		for _, id := range slices.Sorted(maps.Keys(left)) {
			reportAlone(Outcome{ID: id, Err: cmp.Or(err, absentError(m, id))})
		}
		return nil
	})
}

// absentError says that a backup lacks an id, and what to try.
func absentError(m *Manifest, id string) error {
	advice := "choose another backup with --backup"
	if id != strings.Trim(strings.TrimSpace(id), `",;`) {
		// A spreadsheet or a database's shell has probably added them.
		advice = "the spaces, quotes or separators around it count as part of the id, so remove them, or " + advice
	}
	return fmt.Errorf("backup %s has no context %q; %s", m.ID, id, advice)
}

// restoreEntries restores the entries whose ids are in left, and removes those ids. It follows the
// order of the backup, so that each pack is read once.
func restoreEntries(ctx context.Context, shared contextLoad, entries []*entry, left map[string]bool, report func(Outcome)) error {
	for _, e := range entries {
		if !left[e.ID] {
			continue
		}
		delete(left, e.ID)
		c := shared
		err := c.open(ctx, e)
		if errors.As(err, new(packError)) && !IsCorrupt(err) {
			return err
		}
		if err == nil {
			err = c.restore(ctx)
		}
		if err != nil && ctx.Err() != nil {
			return err
		}
		report(Outcome{ID: e.ID, Messages: e.Last, Missing: c.missing, Err: err, Present: c.present})
	}
	return nil
}

// RestoreContext is RestoreContexts for the context opt.ID. It returns the number of its messages,
// and how many of them are missing.
func (r *Repository) RestoreContext(ctx context.Context, m *Manifest, store Transport, opt ContextOptions) (messages, missing uint64, err error) {
	var outcome Outcome
	err = r.RestoreContexts(ctx, m, store, []string{opt.ID}, opt, func(o Outcome) { outcome = o })
	return outcome.Messages, outcome.Missing, cmp.Or(err, outcome.Err)
}
