package shard

import (
	"slices"
	"sync"
)

// worklist is a queue of jobs for one background goroutine, or for whoever steps it in manual mode. Its owner bounds
// what is pushed.
type worklist[T any] struct {
	mu   sync.Mutex
	jobs []queuedJob[T]
	wake chan struct{}
	// clock measures how long jobs wait. Only longestWait needs it.
	clock func() int64
}

type queuedJob[T any] struct {
	job   T
	since int64 // by worklist.clock
}

func (w *worklist[T]) init() { w.wake = make(chan struct{}, 1) }

func (w *worklist[T]) push(job T) {
	queued := queuedJob[T]{job: job}
	if w.clock != nil {
		queued.since = w.clock()
	}
	w.mu.Lock()
	w.jobs = append(w.jobs, queued)
	w.mu.Unlock()
	w.signal()
}

func (w *worklist[T]) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// longestWait returns how long the oldest job has waited, and 0 if there is none.
func (w *worklist[T]) longestWait() (longest int64) {
	now := w.clock()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, queued := range w.jobs {
		longest = max(longest, now-queued.since)
	}
	return longest
}

// prefer moves the first job that matches to the front.
func (w *worklist[T]) prefer(matches func(T) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.jobs, func(queued queuedJob[T]) bool { return matches(queued.job) })
	if i > 0 {
		job := w.jobs[i]
		copy(w.jobs[1:], w.jobs[:i])
		w.jobs[0] = job
	}
}

func (w *worklist[T]) pop() (job T, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.jobs) == 0 {
		return job, false
	}
	job = w.jobs[0].job
	w.jobs[0] = queuedJob[T]{}
	w.jobs = w.jobs[1:]
	return job, true
}

// run works the list off until stop is closed.
func (w *worklist[T]) run(step func() bool, stop, done chan struct{}) {
	defer close(done)
	for {
		for step() {
			select {
			case <-stop:
				return
			default:
			}
		}
		select {
		case <-w.wake:
		case <-stop:
			return
		}
	}
}
