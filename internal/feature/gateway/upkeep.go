package gateway

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

const (
	// maxQueuedPurges bounds the purges and TTL changes that wait for the background.
	maxQueuedPurges = 10_000
	// queueEvery is the shortest time between two runs over the queue.
	queueEvery = time.Second
)

// Forks makes the purges and TTL changes of a context reach the forks that the gateway has made of
// it. Their users have not asked for a copy, and may not know of it. Every step is idempotent, so a
// repeated purge finishes the job.
//
// An expiry does not reach them: the conversation may go on in a fork while its source is idle.
type Forks struct {
	enabled bool
	warn    func(message string, err error)
	store   *client.Client
	wake    chan struct{}

	mu    sync.Mutex
	queue map[change]newest
}

// change is a purge, or else a new TTL of Purge.Context.
type change struct {
	feature.Purge
	isTTL bool
}

// newest describes the last time that a change happened.
type newest struct {
	at      time.Time
	seconds int64 // of a TTL
}

// NewForks returns a Forks that logs failures with warn. enabled says that the gateway has an
// upstream. Otherwise a purge does not wait for the forks from a time when it had one.
func NewForks(enabled bool, warn func(message string, err error)) *Forks {
	return &Forks{enabled: enabled, warn: warn, wake: make(chan struct{}, 1), queue: map[change]newest{}}
}

// Start sets the client, which has the role admin, and starts the background work. Call it before
// the server accepts requests.
func (f *Forks) Start(store *client.Client) (stop func()) {
	f.store = store
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; _ = sleep(ctx, queueEvery) {
			select {
			case <-f.wake:
				f.runQueue(ctx)
			case <-ctx.Done():
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// TTLChanged has the forks of a context get its new TTL. It does not block.
func (f *Forks) TTLChanged(id string, seconds int64) {
	if !f.enqueue(change{Purge: feature.Purge{Context: id}, isTTL: true}, newest{time.Now(), seconds}) && f.enabled {
		f.warn("a new TTL has not reached the forks of its context", errors.New("too many changes are queued; set it on the forks of "+id))
	}
}

// enqueuePurges reports whether the queue had room for all purges.
func (f *Forks) enqueuePurges(purges ...feature.Purge) bool {
	for _, p := range purges {
		if !f.enqueue(change{Purge: p}, newest{at: time.Now()}) {
			return false
		}
	}
	return true
}

func (f *Forks) enqueue(c change, n newest) (ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.queue) >= maxQueuedPurges {
		return false
	}
	if !n.at.Before(f.queue[c].at) {
		f.queue[c] = n
	}
	select {
	case f.wake <- struct{}{}:
	default:
	}
	return true
}

// runQueue applies the queued changes, and keeps those that may succeed later.
func (f *Forks) runQueue(ctx context.Context) {
	f.mu.Lock()
	queue := f.queue
	f.queue = map[change]newest{}
	f.mu.Unlock()
	// A store without an upstream rarely has such a fork. One list then saves one for each
	// change.
	if len(queue) == 0 || !f.enabled && !f.anyFork(ctx) {
		return
	}
	for c, n := range queue {
		var err error
		if c.isTTL {
			err = f.followTTL(ctx, c.Context, n.seconds)
		} else {
			err = f.follow(ctx, c.Purge, n.at)
		}
		if err != nil && (!isTemporary(err) || !f.enqueue(c, n)) {
			f.warn("a purge or a new TTL has not reached the forks of its context", err)
		}
	}
}

// anyFork reports whether the store may have a fork of the gateway.
func (f *Forks) anyFork(ctx context.Context) bool {
	for range f.store.Conversations(ctx, &client.ListOptions{Metadata: map[string]string{forkMark: "true"}}) {
		return true
	}
	return false
}

// followTTL gives the descendants of a context its TTL, or seconds if it has expired already.
func (f *Forks) followTTL(ctx context.Context, id string, seconds int64) error {
	from := lineageOf(id)
	forks, err := listFamily(ctx, f.store, from.root)
	if err != nil || len(forks) == 0 {
		return err
	}
	// Another leader may have made a newer change.
	source, err := f.store.Conversation(id).Info(ctx)
	if errors.Is(err, client.ErrNotFound) {
		source = &client.Info{TTLSeconds: seconds}
	} else if err != nil {
		return err
	}
	for _, m := range forks.descendants(from) {
		// An older fork belongs to an earlier context with this id. A deleted one rejects
		// writes.
		if m.info.TTLSeconds == source.TTLSeconds || m.info.CreatedAt.Before(source.CreatedAt) || m.info.Status == "tombstoned" {
			continue
		}
		// With a precondition, the PUT does not create a fork that was purged meanwhile.
		body := jsonscan.Fields{{"ttl_seconds", encodeNumber(uint64(source.TTLSeconds))}, {"if_metadata_version", encodeNumber(uint64(m.info.MetadataVersion))}}
		switch _, err := feature.Call(ctx, f.store, http.MethodPut, feature.ContextPath(m.id, ""), body.Encode()); {
		case errors.Is(err, client.ErrConflict):
			// The error is a temporary one, so that the change is tried again.
			return feature.Reject(http.StatusServiceUnavailable, client.ErrUnavailable, "a fork has changed")
		case err != nil && !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrDeleted):
			return err
		}
	}
	return nil
}
