package family

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/shard/state"
)

// reach is the set of relatives that go with a match of a purge by filter.
type reach struct {
	family family
	branch string // unless empty, only this branch of the family
}

func reachOf(c relative) reach {
	if c.family.createdMs == unknownRootMs {
		// The root of this legacy fork is gone, and the forks of earlier roots look the same. Only
		// its own branch is surely of the same user.
		return reach{c.family, c.branch}
	}
	return reach{family: c.family}
}

// selection has the matches of a purge that share a root id, and finds the relatives that go with
// them. Its result is the same before and after the matches are purged, so the purge and its dry
// run both use it.
type selection struct {
	matches []*core.Info // in the order of their ids
	// reaches is set by the first list. Later, a legacy fork whose ancestors are purged could seem to
	// belong to a newer root.
	reaches map[reach]bool
}

// list returns the relatives that go with the matches, and those that stay.
func (s *selection) list(ctx context.Context, store core.Store) (going, staying []relative, _ error) {
	others, err := listRelatives(ctx, store, s.matches[len(s.matches)-1].ID)
	if err != nil {
		return nil, nil, err
	}
	isMatch := map[string]bool{}
	for _, c := range s.matches {
		isMatch[c.ID] = true
	}
	others = slices.DeleteFunc(others, func(c *core.Info) bool { return isMatch[c.ID] })
	all := withFamilies(slices.Concat(s.matches, others))
	if s.reaches == nil {
		s.reaches = map[reach]bool{}
		for _, c := range all[:len(s.matches)] {
			s.reaches[reachOf(c)] = true
		}
	}
	for _, c := range all[len(s.matches):] {
		if s.reaches[reachOf(c)] {
			going = append(going, c)
		} else {
			staying = append(staying, c)
		}
	}
	return going, staying, nil
}

// eachSelection calls use concurrently, for the matches of each root that may have a family.
func (f *Forks) eachSelection(ctx context.Context, prefix string, matches []feature.Incarnation, use func(*selection) error) error {
	byRoot := map[string][]*core.Info{}
	for _, c := range matches {
		root, _ := RootOf(c.ID)
		byRoot[root] = append(byRoot[root], &core.Info{ID: c.ID, CreatedAt: c.CreatedAt})
	}
	var workers errgroup.Group
	workers.SetLimit(followWorkers)
	for _, group := range byRoot {
		workers.Go(func() error {
			needed, err := f.needsList(group[len(group)-1].ID, prefix, f.markReader(ctx))
			if !needed || err != nil {
				return err
			}
			return use(&selection{matches: group})
		})
	}
	return workers.Wait()
}

// markReader returns a feature.Change.IsMarked.
func (f *Forks) markReader(ctx context.Context) func(id string) (bool, error) {
	return func(id string) (bool, error) {
		forks, err := f.store.Chat(id).ForkMark(ctx)
		return forks == state.ForksMarked, err
	}
}

// Purged implements feature.Copies. The filter is a precondition of each purge, so here the forks
// come second. They have the metadata of their family, so a repetition of the request finds them.
func (f *Forks) Purged(prefix string, contexts []feature.Incarnation) error {
	return bounded(func(ctx context.Context) error {
		return f.eachSelection(ctx, prefix, contexts, func(s *selection) error { return f.purgeRelatives(ctx, s) })
	})
}

// purgeRelatives purges what a selection lists, until a list has nothing new.
func (f *Forks) purgeRelatives(ctx context.Context, s *selection) error {
	done := map[string]bool{}
	for pass := range 1 + maxPasses {
		going, staying, err := s.list(ctx, f.store)
		if err != nil {
			return err
		}
		before := len(done)
		for r := range s.reaches {
			if pass == 0 {
				if err := f.markOlderFamilies(ctx, r.family, staying); err != nil {
					return err
				}
			}
			if _, err := applyToNew(ctx, r.family, going, done, f.calling(core.Chat.Purge)); err != nil {
				return err
			}
		}
		if len(done) == before {
			return nil
		}
	}
	return errFamilyBusy
}

// PreviewPurged implements feature.Copies.
func (f *Forks) PreviewPurged(ctx context.Context, prefix string, contexts []feature.Incarnation) (ids []string, _ error) {
	var mu sync.Mutex
	err := f.eachSelection(ctx, prefix, contexts, func(s *selection) error {
		going, _, err := s.list(ctx, f.store)
		mu.Lock()
		defer mu.Unlock()
		for _, c := range going {
			ids = append(ids, c.ID)
		}
		return err
	})
	return ids, err
}

// PreviewChange implements feature.Copies.
func (f *Forks) PreviewChange(ctx context.Context, prefix, id string) (ids []string, _ error) {
	needed, err := f.needsList(id, prefix, f.markReader(ctx))
	if !needed || err != nil {
		return nil, err
	}
	target, err := f.store.Chat(id).Find(ctx, core.Plain)
	if err != nil {
		return nil, err
	}
	self, relatives, err := findRelatives(ctx, f.store, id, target)
	for _, c := range relatives {
		if c.family == self.family {
			ids = append(ids, c.ID)
		}
	}
	return ids, err
}
