package gateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

const (
	// purgeWait is how long a purge may take to reach the forks before its request fails.
	purgeWait = 20 * time.Second
	// purgeWorkers bounds the families that one request lists at a time.
	purgeWorkers = 16
)

// Purged applies purges that have succeeded to the forks of their contexts.
func (f *Forks) Purged(purges ...feature.Purge) error {
	ctx, cancel := context.WithTimeout(context.Background(), purgeWait)
	defer cancel()
	if !f.enabled && (f.enqueuePurges(purges...) || !f.anyFork(ctx)) {
		return nil
	}
	var workers errgroup.Group
	workers.SetLimit(purgeWorkers)
	for _, p := range purges {
		workers.Go(func() error {
			err := f.follow(ctx, p, time.Time{})
			if err != nil {
				f.enqueuePurges(p)
			}
			return err
		})
	}
	if err := workers.Wait(); err != nil {
		return feature.Reject(http.StatusServiceUnavailable, client.ErrUnavailable,
			"the purge is done in this context, but has not reached its forks yet; send it again ("+asClientError(err).Message+")")
	}
	return nil
}

// discard removes the fork of a turn that was not stored.
func (f *Forks) discard(id string) {
	ctx, cancel := context.WithTimeout(context.Background(), purgeWait)
	defer cancel()
	if err := f.purge(ctx, id, "/purge"); err != nil {
		f.warn("the fork of a failed turn could not be purged", err)
	}
}

// follow applies a purge to the descendants of its context. Unless before is zero, those that were
// created later belong to a new context with the same id. It lists the family until no fork is new,
// because a fork may be copied from one that the purge has not reached yet.
func (f *Forks) follow(ctx context.Context, p feature.Purge, before time.Time) error {
	source, done := lineageOf(p.Context), map[string]bool{}
	var reached []member
	for {
		forks, err := listFamily(ctx, f.store, source.root)
		if err != nil {
			return err
		}
		for _, m := range reached { // those that are gone still link their forks to the source
			if !slices.ContainsFunc(forks[m.parent], func(other member) bool { return other.id == m.id }) {
				forks[m.parent] = append(forks[m.parent], m)
			}
		}
		all := forks.descendants(source)
		fresh := slices.DeleteFunc(slices.Clone(all), func(m member) bool {
			return done[m.id] || !before.IsZero() && m.info.CreatedAt.After(before)
		})
		if len(fresh) == 0 {
			return nil
		}
		if err := f.apply(ctx, p, all, fresh); err != nil {
			return err
		}
		for _, m := range fresh {
			done[m.id], reached = true, append(reached, m)
		}
	}
}

// apply carries a purge out in the fresh ones among all descendants.
func (f *Forks) apply(ctx context.Context, p feature.Purge, all, fresh []member) error {
	if p.Kind != feature.PurgeMessages {
		below := map[feature.PurgeKind]string{feature.PurgeContext: "/purge", feature.PurgeSummary: "/summaries/purge"}[p.Kind]
		for _, m := range slices.Backward(fresh) { // an interruption must not break the lineage
			if err := f.purge(ctx, m.id, below); err != nil {
				return err
			}
		}
		return nil
	}
	forks := family{}
	for _, m := range fresh {
		forks[m.parent] = append(forks[m.parent], m)
	}
	for _, source := range slices.Concat([]member{{lineage: lineageOf(p.Context)}}, all) {
		if err := f.purgeCopies(ctx, source.id, forks[source.own]); err != nil {
			return err
		}
	}
	return nil
}

// purge sends a purge. Nothing to purge is no error.
func (f *Forks) purge(ctx context.Context, id, below string) error {
	_, err := feature.Call(ctx, f.store, http.MethodPost, feature.ContextPath(id, below), nil)
	if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrMessageNotFound) {
		return nil
	}
	return err
}

// purgeCopies purges, in forks of source, the copies of the messages that are erased there. A copy
// has another seq, but the same bytes and time. So it is one with the time of an erased message
// whose bytes the source does not have any more.
func (f *Forks) purgeCopies(ctx context.Context, source string, forks []member) error {
	if len(forks) == 0 {
		return nil
	}
	erasedAt, kept := map[string]bool{}, map[[sha256.Size]byte]bool{}
	err := f.scan(ctx, source, 1<<53-1, func(m jsonscan.Fields, content [sha256.Size]byte) error {
		if kept[content] = true; m.IsTrue("erased") {
			erasedAt[m.Text("inserted_at")] = true
		}
		return nil
	})
	for i := 0; err == nil && len(erasedAt) > 0 && i < len(forks); i++ {
		err = f.scan(ctx, forks[i].id, forks[i].copied, func(m jsonscan.Fields, content [sha256.Size]byte) error {
			if !erasedAt[m.Text("inserted_at")] || kept[content] {
				return nil
			}
			return f.purge(ctx, forks[i].id, "/messages/purge?seq="+string(m.Get("seq")))
		})
	}
	return err
}

// scan visits the log of a context through a seq. content is a hash of all but the seq.
func (f *Forks) scan(ctx context.Context, id string, through uint64, visit func(m jsonscan.Fields, content [sha256.Size]byte) error) error {
	for from := uint64(1); from > 0 && from <= through; {
		query := "/messages?from_seq=" + strconv.FormatUint(from, 10) + "&limit=" + strconv.FormatUint(min(through+1-from, 1000), 10)
		body, err := feature.Call(ctx, f.store, http.MethodGet, feature.ContextPath(id, query), nil)
		if errors.Is(err, client.ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		page := jsonscan.ParseFields(body)
		for _, text := range jsonscan.List(page.Get("messages")) {
			_, content, _ := bytes.Cut(text, []byte{','})
			if err := visit(jsonscan.ParseFields(text), sha256.Sum256(content)); err != nil {
				return err
			}
		}
		from = page.Number("next_seq")
	}
	return nil
}
