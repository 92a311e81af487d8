// Package purge purges all contexts that match a filter: metadata to erase a user, or an age for
// retention.
//
// The node that gets the request lists the matches and purges them one by one, with the caller's
// rights. Each purge carries the filter as a precondition (state.Match), so a context that has
// changed its owner or was written since the list is safe.
//
// The erasure of a user must miss nothing, so it also reaches the gateway's forks of each match. A
// purge with an age must erase nothing that is in use. So it reaches only its matches, and skips
// those whose family has a member that is in use or spared. A dry run makes the same selection.
//
// No job is stored. An interrupted request fails, and its retry, on any node, finds the matches
// that are left. Only a request that has finished returns a receipt.
package purge

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

const (
	// purgeWorkers bounds the purges that one request has in flight. They share syncs.
	purgeWorkers = 64
	// maxPasses bounds the passes over the list. A further pass finds the contexts that were
	// created during the one before, such as forks; an application may never stop creating them.
	maxPasses = 3
)

// Job is one request in flight.
type Job struct {
	*Request
	Store  core.Store // acts as the caller
	Prefix string     // of the caller
	// Deadline is the time after which no further page of matches is started.
	Deadline time.Time
	// Totals queries all shards. Run calls it once, after the last purge.
	Totals func(state.ErasureQuery) (state.ErasureTotals, error)
	// Copies carries the purges over to the copies that features have made. May be nil.
	Copies feature.Copies
	// ListWith is a family.ListAfter of the contexts with a pair in their metadata, for all callers.
	ListWith  func(ctx context.Context, pair state.Pair, after string) (page []*core.Info, through string, err error)
	Bookmarks *Bookmarks
	// InUse queries all shards. A purge with an age calls it for each page.
	InUse func(family.UseQuery) ([]feature.Incarnation, error)

	purged atomic.Int64 // by this request
}

// errDeadline ends a pass over the list.
var errDeadline = errors.New("there are more matches than one request has time for")

// Run purges the matches, and returns the receipt. Its count includes the purges of earlier
// requests with the same filter and idempotency key.
func (j *Job) Run(ctx context.Context, idempotencyKey string) (Receipt, error) {
	batch := j.batch(idempotencyKey, j.Prefix)
	for range maxPasses {
		before := j.purged.Load()
		if err := j.purgePages(ctx, batch); err != nil {
			return Receipt{}, j.interrupted(err)
		}
		if j.purged.Load() == before || j.HasAge() { // a context that was created meanwhile is not old
			break
		}
	}
	sum, err := j.Totals(state.ErasureQuery{ThroughMs: math.MaxInt64, Batch: batch})
	if err != nil {
		return Receipt{}, j.interrupted(err)
	}
	return Receipt{Count: sum.InBatch, PurgedMs: max(time.Now().UnixMilli(), sum.PendingMs), throughMs: sum.PendingMs}, nil
}

// purgePages is one pass over the list. It gets to at least one match before the deadline counts, so
// that retries make progress.
func (j *Job) purgePages(ctx context.Context, batch uint64) error {
	cursor := j.Bookmarks.get(batch, time.Now())
	for {
		matches, next, err := j.selectPage(ctx, cursor)
		if err != nil {
			return err
		}
		if err := j.purgeAll(ctx, matches, j.match(batch)); err != nil {
			return err
		}
		cursor = next
		if j.HasAge() { // the erasure of a user must also find what was created before the cursor
			j.Bookmarks.set(batch, cursor, time.Now())
		}
		if cursor == "" {
			return nil
		}
		if len(matches) > 0 && time.Now().After(j.Deadline) {
			return errDeadline
		}
	}
}

// purgeAll purges contexts concurrently, until the first error.
func (j *Job) purgeAll(ctx context.Context, matches []feature.Incarnation, match state.Match) error {
	workers, healthy := errgroup.WithContext(context.Background())
	workers.SetLimit(purgeWorkers)
	failures, gone := make([]error, len(matches)), make([]bool, len(matches))
	for i := 0; i < len(matches) && healthy.Err() == nil; i++ {
		workers.Go(func() error {
			gone[i], failures[i] = j.purgeOne(ctx, matches[i].ID, match)
			return failures[i]
		})
	}
	_ = workers.Wait() // failures has every error
	var done []feature.Incarnation
	for i, c := range matches {
		if gone[i] {
			done = append(done, c)
		}
	}
	var failure error
	if len(done) > 0 && j.reachesCopies() { // also after a failure, since a retry would not list them
		failure = j.Copies.Purged(j.Prefix, done)
	}
	for _, err := range failures {
		if err != nil && !errors.Is(failure, errUnconfirmed) { // the caller must learn of that one
			failure = err
		}
	}
	return failure
}

// errUnconfirmed is the only error code that tells clients that something may have been written.
const errUnconfirmed client.Code = "raft_timeout"

func (j *Job) purgeOne(ctx context.Context, id string, match state.Match) (gone bool, err error) {
	err = j.Store.Chat(id).PurgeIfMatches(ctx, match)
	switch {
	case err == nil:
		j.purged.Add(1)
	case errors.Is(err, client.ErrConflict), errors.Is(err, client.ErrNotFound):
		return false, nil // it no longer matches
	case errors.Is(err, client.ErrContextCorrupt) && j.HasAge():
		return false, nil // its age is unknown
	}
	return err == nil, err
}

// interrupted returns the error of a request that may have purged some of its matches.
func (j *Job) interrupted(err error) error {
	purged := j.purged.Load()
	var cause *client.Error
	if errors.As(err, &cause) && purged == 0 && cause.Code != errUnconfirmed {
		return err
	}
	if cause != nil && !cause.Temporary() {
		return feature.Reject(cause.Status, cause.Code, fmt.Sprintf("the purge stopped after %d contexts; at the next one: %s", purged, cause.Message))
	}
	reason := err.Error()
	if cause != nil {
		reason = string(cause.Code)
	}
	message := fmt.Sprintf("the purge is incomplete after %d contexts (%s); repeat the request with the same Idempotency-Key to continue", purged, reason)
	return store.ErrTimeout.New(message, store.Detail{Name: "purged", Value: purged})
}
