package readahead

import (
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
)

// A Sequence is at most depth reads and sequenceBytes ahead. That bounds the waste if it ends early,
// and leaves room for others.
const (
	depth         = 32
	sequenceBytes = 8 << 20
)

// Read reads one item.
type Read[T any] func() (T, error)

// Plan returns the read of item i and the memory that it takes, or nil if the item needs no disk.
// The read runs on another goroutine and may outlive its Sequence, so it must own what it uses.
type Plan[T any] func(i int) (read Read[T], bytes int64)

// Sequence returns items in order, and reads the next ones meanwhile. It belongs to one goroutine.
type Sequence[T any] struct {
	Pool  *Pool // nil: nothing is read ahead
	Count int   // no item from here on is read ahead

	next    int          // the item that Next returns
	planned int          // the first item that may still be started
	started []*flight[T] // in order
	bytes   int64        // of started
}

// flight is a read that was started ahead.
type flight[T any] struct {
	item    int
	bytes   int64
	holders atomic.Int32 // its goroutine and its Sequence; the last one releases the memory
	done    chan struct{}

	value    T
	err      error
	panicked string
}

// Next returns the next item. If that was not read ahead, it calls own for it.
func (s *Sequence[T]) Next(plan Plan[T], own Read[T]) (T, error) {
	item := s.next
	s.next++
	if s.Pool.active() {
		s.startMore(plan)
	}
	if len(s.started) == 0 || s.started[0].item != item {
		return own()
	}
	f := s.started[0]
	s.started = slices.Delete(s.started, 0, 1)
	s.bytes -= f.bytes
	<-f.done
	f.release(s.Pool)
	if f.panicked != "" {
		panic(f.panicked) // on the request's goroutine, where it costs only that request
	}
	return f.value, f.err
}

// startMore starts the reads from s.next on, as far as the limits allow.
func (s *Sequence[T]) startMore(plan Plan[T]) {
	s.planned = max(s.planned, s.next)
	for ; s.planned < s.Count && len(s.started) < depth; s.planned++ {
		read, bytes := plan(s.planned)
		if read == nil || bytes > sequenceBytes {
			continue
		}
		if s.bytes+bytes > sequenceBytes || !s.Pool.admit(bytes) {
			return // the next call tries again
		}
		f := &flight[T]{item: s.planned, bytes: bytes, done: make(chan struct{})}
		f.holders.Store(2)
		s.started = append(s.started, f)
		s.bytes += bytes
		go f.run(s.Pool, read)
	}
}

// Close drops the items that were not taken. It does not wait for their reads: the disk may hang.
func (s *Sequence[T]) Close() {
	for _, f := range s.started {
		f.release(s.Pool)
	}
	s.started, s.bytes = nil, 0
}

func (f *flight[T]) run(pool *Pool, read Read[T]) {
	defer func() {
		if v := recover(); v != nil {
			f.panicked = fmt.Sprintf("%v\n%s", v, debug.Stack())
		}
		pool.inFlight.Add(-1)
		f.release(pool)
		close(f.done)
	}()
	f.value, f.err = read()
}

func (f *flight[T]) release(pool *Pool) {
	if f.holders.Add(-1) == 0 {
		pool.memory.ReleaseAhead(f.bytes)
	}
}
