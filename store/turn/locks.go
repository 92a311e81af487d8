package turn

import (
	"maps"
	"sync"
	"time"
)

const (
	// Lease is how long a lock lasts without renewal, and so how long the turn of a crashed node
	// blocks its context.
	Lease = 5 * time.Second
	// RetryWindow is how long after an attempt a request may still be its retry. The SDKs wait 10
	// minutes for a response.
	RetryWindow = 15 * time.Minute
)

// Locks lets one turn at a time run in each context that a node leads. They are in memory, so a
// new leader has none: a turn that lost its lock checks that no other has written since it began.
// The zero value is ready for use by any goroutine.
type Locks struct {
	mu    sync.Mutex
	held  map[string]lock // by context id
	swept time.Time

	failures Memory[failure] // by attempt
}

type lock struct {
	key   string
	until time.Time
	began bool // its turn has read the window under it
}

type attempt struct {
	id     string
	digest uint64
}

type failure struct {
	at         time.Time
	overlapped bool
}

// Lock takes or renews the lock of a context for the turn with this key. begin says that the turn
// reads its window now.
func (l *Locks) Lock(id, key string, begin bool, now time.Time) (busy, held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweep(now)
	current := l.held[id]
	if current.key != key && now.Before(current.until) {
		return true, false
	}
	renews := current.key == key && current.began
	held = begin || renews
	l.held[id] = lock{key: key, until: now.Add(Lease), began: held}
	return false, held
}

// Extend renews the lock if the turn with this key has it, and reports whether it has.
func (l *Locks) Extend(id, key string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	current := l.held[id]
	if current.key != key {
		return false
	}
	current.until = now.Add(Lease)
	l.held[id] = current
	return true
}

// IsHeld reports whether any turn has the lock.
func (l *Locks) IsHeld(id string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return now.Before(l.held[id].until)
}

// Unlock releases the lock if the turn with this key has it.
func (l *Locks) Unlock(id, key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held[id].key == key {
		delete(l.held, id)
	}
}

// NoteFailure records that the request with this digest has stored nothing. Its retry is then not
// mistaken for that of an equal earlier request, as when a user says "yes" twice.
func (l *Locks) NoteFailure(id string, digest uint64, overlapped bool, now time.Time) {
	l.failures.Put(Key(attempt{id, digest}), failure{at: now, overlapped: overlapped})
}

// TakeFailure returns and forgets what NoteFailure has recorded.
func (l *Locks) TakeFailure(id string, digest uint64, now time.Time) (failed, overlapped bool) {
	key := Key(attempt{id, digest})
	f := l.failures.Get(key)
	if now.Sub(f.at) > RetryWindow {
		return false, false
	}
	l.failures.Put(key, failure{})
	return true, f.overlapped
}

// sweep forgets expired entries, at most once a minute.
func (l *Locks) sweep(now time.Time) {
	if l.held == nil {
		l.held = map[string]lock{}
	}
	if now.Sub(l.swept) < time.Minute {
		return
	}
	l.swept = now
	maps.DeleteFunc(l.held, func(_ string, k lock) bool { return now.After(k.until) })
}
