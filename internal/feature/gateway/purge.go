package gateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
)

const (
	// purgeWait is how long a purge may take to reach the forks before its request fails.
	purgeWait = 20 * time.Second
	// maxQueuedPurges bounds the purges that wait for the background. A sweep finds further ones.
	maxQueuedPurges = 10_000
	// smallQueue is the number of queued purges up to which each lists its own family.
	smallQueue = 16
	// queueEvery is the time between two runs over the queue.
	queueEvery = time.Second
	// firstSweep and sweepEvery time the search for forks whose root was purged just before a
	// node crashed.
	firstSweep, sweepEvery = time.Minute, time.Hour
)

// Forks makes purges reach the forks that the gateway has made. Their users have not asked for a
// copy, and may not know of it. Every step is idempotent, so a repeated purge finishes the job.
type Forks struct {
	// Enabled says that the gateway has an upstream. Otherwise a purge does not wait for the forks
	// from a time when it had one.
	Enabled bool
	// Warn logs a failure.
	Warn func(message string, err error)

	store *client.Client

	mu       sync.Mutex
	queue    map[feature.Purge]time.Time
	overflow bool
}

// Start sets the client, which has the role admin, and starts the background work. Call it before
// the server accepts requests.
func (f *Forks) Start(store *client.Client) (stop func()) {
	f.store = store
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for due := time.Now().Add(firstSweep); sleep(ctx, queueEvery) == nil; {
			if overflow := f.runQueue(ctx); overflow || time.Now().After(due) {
				if due = time.Now().Add(sweepEvery); f.sweep(ctx) != nil {
					due = time.Now().Add(firstSweep)
				}
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// Purged applies a purge that has succeeded to the forks of its context.
func (f *Forks) Purged(p feature.Purge) error {
	if !f.Enabled {
		f.enqueue(p, time.Now())
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), purgeWait)
	defer cancel()
	if err := f.follow(ctx, p, time.Time{}); err != nil {
		f.enqueue(p, time.Now())
		return feature.Reject(http.StatusServiceUnavailable, client.ErrUnavailable,
			"the purge is done in this context, but has not reached its forks yet; send it again ("+asClientError(err).Message+")")
	}
	return nil
}

// Expired queues the purge of a context whose TTL has passed. It does not block.
func (f *Forks) Expired(id string) { f.enqueue(feature.Purge{Context: id}, time.Now()) }

// discard removes the fork of a turn that was not stored.
func (f *Forks) discard(id string) {
	ctx, cancel := context.WithTimeout(context.Background(), purgeWait)
	defer cancel()
	if err := f.purge(ctx, id, "/purge"); err != nil {
		f.Warn("the fork of a failed turn could not be purged", err)
	}
}

func (f *Forks) enqueue(p feature.Purge, at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.queue == nil {
		f.queue = map[feature.Purge]time.Time{}
	}
	if len(f.queue) >= maxQueuedPurges {
		f.overflow = true
	} else if at.After(f.queue[p]) {
		f.queue[p] = at
	}
}

// runQueue follows the queued purges, and keeps those that may succeed later.
func (f *Forks) runQueue(ctx context.Context) (overflow bool) {
	f.mu.Lock()
	queue, overflow := f.queue, f.overflow
	f.queue, f.overflow = nil, false
	f.mu.Unlock()
	// Most stores have no such fork. One list then saves one for each purge.
	if (len(queue) > smallQueue || len(queue) > 0 && !f.Enabled) && !f.anyFork(ctx) {
		return false
	}
	for p, at := range queue {
		if err := f.follow(ctx, p, at); isTemporary(err) {
			f.enqueue(p, at)
		} else if err != nil {
			f.Warn("a purge has not reached the forks of its context", err)
		}
	}
	return overflow
}

// allForks lists the forks of all families.
var allForks = client.ListOptions{Metadata: map[string]string{forkMark: "true"}}

// anyFork reports whether the store may have a fork of the gateway.
func (f *Forks) anyFork(ctx context.Context) bool {
	for range f.store.Conversations(ctx, &allForks) {
		return true
	}
	return false
}

// sweep purges the forks whose root was purged. A missing root alone proves nothing: the fork may
// have been imported without it.
func (f *Forks) sweep(ctx context.Context) error {
	last := ""
	for info, err := range f.store.Conversations(ctx, &allForks) {
		if err != nil {
			return err
		}
		root := rootOf(info.ID)
		if root == info.ID || root == last {
			continue
		}
		last = root
		receipt, err := f.store.Conversation(root).Erasure(ctx)
		if err == nil {
			// The receipt may be that of a message.
			if _, err = f.store.Conversation(root).Info(ctx); errors.Is(err, client.ErrNotFound) {
				err = f.follow(ctx, feature.Purge{Context: root}, receipt.PurgedAt)
			}
		}
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
	}
	return nil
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
		if p.Kind == feature.PurgeContext && source.root == source.id {
			all = nil // a root has them all, even if a link is missing
			for _, list := range forks {
				all = append(all, list...)
			}
		}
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
	err := f.scan(ctx, source, 1<<53-1, func(m object, content [sha256.Size]byte) error {
		if kept[content] = true; m.isTrue("erased") {
			erasedAt[m.text("inserted_at")] = true
		}
		return nil
	})
	for i := 0; err == nil && len(erasedAt) > 0 && i < len(forks); i++ {
		err = f.scan(ctx, forks[i].id, forks[i].copied, func(m object, content [sha256.Size]byte) error {
			if !erasedAt[m.text("inserted_at")] || kept[content] {
				return nil
			}
			return f.purge(ctx, forks[i].id, "/messages/purge?seq="+string(m.get("seq")))
		})
	}
	return err
}

// scan visits the log of a context through a seq. content is a hash of all but the seq.
func (f *Forks) scan(ctx context.Context, id string, through uint64, visit func(m object, content [sha256.Size]byte) error) error {
	for from := uint64(1); from > 0 && from <= through; {
		query := "/messages?from_seq=" + strconv.FormatUint(from, 10) + "&limit=" + strconv.FormatUint(min(through+1-from, 1000), 10)
		body, err := feature.Call(ctx, f.store, http.MethodGet, feature.ContextPath(id, query), nil)
		if errors.Is(err, client.ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		page := parseObject(body)
		for _, text := range elements(page.get("messages")) {
			_, content, _ := bytes.Cut(text, []byte{','})
			if err := visit(parseObject(text), sha256.Sum256(content)); err != nil {
				return err
			}
		}
		from = page.number("next_seq")
	}
	return nil
}
