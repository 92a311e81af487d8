// Package fork copies the live view of a context, up to a message, into a new context. The two
// share nothing afterwards: either can be purged, archived, exported and moved without the other.
//
// The node that gets the request reads pages of the source and imports them into the copy, as a
// client could, so both may be led by any node of any version that has imports. Writers of the
// source never wait.
//
// The metadata of the copy names its source, and marks the copy until it is complete. The same
// request, on any node, therefore resumes a copy that was interrupted, and a node that is late
// writes nothing to a complete one (guard.go).
package fork

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"runtime/debug"
	"sync"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
)

const (
	// MaxForks bounds the forks that a node has accepted and not finished.
	MaxForks = 256
	// maxCopying bounds the forks that copy messages at a time, separately for small and large
	// ones. Each holds about one page of messages; the others wait.
	maxCopying = 4
	// smallFork is the most messages of a fork that does not wait for large ones.
	smallFork = 200
)

// Request describes a copy.
type Request struct {
	ID string // of the new context
	// Through or ThroughSeq names the newest message to copy. Without them, all are copied.
	Through    string
	ThroughSeq uint64
	Metadata   []byte // a JSON object that is merged into the source's, or nil; a null removes a field
}

// Jobs are the forks in flight on a node.
type Jobs struct {
	panicked     func(source string, value any, stack []byte)
	small, large chan struct{} // semaphores of maxCopying
	ctx          context.Context
	stop         context.CancelFunc
	group        sync.WaitGroup

	mu      sync.Mutex
	running map[string]*Job // by the id of the new context
}

// NewJobs returns an empty registry. panicked logs a bug in a copy.
func NewJobs(panicked func(source string, value any, stack []byte)) *Jobs {
	j := &Jobs{
		panicked: panicked, running: map[string]*Job{},
		small: make(chan struct{}, maxCopying), large: make(chan struct{}, maxCopying),
	}
	j.ctx, j.stop = context.WithCancel(context.Background())
	return j
}

// Job is one fork. Equal requests share a job.
type Job struct {
	store        core.Store
	source, fork core.Chat
	want         Request

	done   chan struct{}
	result []byte // set before done is closed
	err    error
}

// Done is closed when the job has ended.
func (j *Job) Done() <-chan struct{} { return j.done }

// Result returns the JSON of the complete copy. Call it after Done.
func (j *Job) Result() ([]byte, error) { return j.result, j.err }

// Progress returns the JSON of the copy as it is now.
func (j *Job) Progress(ctx context.Context) ([]byte, error) {
	there, err := j.fork.Describe(ctx, core.Plain)
	if err != nil || !asCopy(there).isOf(j.source.ID) {
		return nil, unavailable("the fork has not started yet, because its shards are slow to respond; send the same request again")
	}
	return there.JSON, nil
}

var errShutdown = unavailable("the node is shutting down; send the same request to another node")

func unavailable(message string) error {
	return feature.Reject(http.StatusServiceUnavailable, client.ErrUnavailable, message)
}

func conflict(message string) error {
	return feature.Reject(http.StatusConflict, client.ErrConflict, message)
}

// Start begins a fork that acts through store, or returns the job of an equal request.
func (j *Jobs) Start(store core.Store, source string, want Request) (*Job, error) {
	if hasForkMembers(want.Metadata) {
		return nil, feature.Reject(http.StatusBadRequest, "invalid_metadata", `the server sets the fields "`+
			core.ForkedFrom+`", "`+core.ForkedThrough+`" and "`+core.ForkCopying+`" in a fork's metadata; omit them`)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	switch same := j.running[want.ID]; {
	case same != nil && same.source.ID == source && reflect.DeepEqual(same.want, want) && same.store.SameOwner(store):
		return same, nil
	case same != nil:
		return nil, conflict("another fork to this id is in progress; use another id")
	case j.ctx.Err() != nil:
		return nil, errShutdown
	case len(j.running) == MaxForks:
		return nil, feature.Reject(http.StatusServiceUnavailable, "overloaded",
			"this node has reached its limit of concurrent forks and nothing was written; retry with backoff")
	}
	job := &Job{store: store, source: store.Chat(source), fork: store.Chat(want.ID), want: want, done: make(chan struct{})}
	j.running[want.ID] = job
	j.group.Go(func() { j.run(job) })
	return job, nil
}

func (j *Jobs) run(job *Job) {
	defer func() {
		if v := recover(); v != nil {
			j.panicked(job.source.ID, v, debug.Stack())
			job.err = errors.New("the fork panicked")
		}
		j.mu.Lock()
		delete(j.running, job.want.ID)
		j.mu.Unlock()
		close(job.done)
	}()
	c := &copier{Job: job, jobs: j}
	if job.result, job.err = c.run(); errors.Is(job.err, context.Canceled) {
		job.err = errShutdown
	}
}

// acquire waits until a fork of count messages may copy them.
func (j *Jobs) acquire(count uint64) (release func(), err error) {
	slots := j.large
	if count <= smallFork {
		slots = j.small
	}
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-j.ctx.Done():
		return nil, errShutdown
	}
}

// Len returns the number of forks in flight.
func (j *Jobs) Len() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.running)
}

// Stop rejects new forks, and interrupts the others before their next call to the store.
func (j *Jobs) Stop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stop()
}

// Wait returns when all forks have ended after Stop, or when ctx ends.
func (j *Jobs) Wait(ctx context.Context) {
	ended := make(chan struct{})
	go func() {
		j.group.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
	}
}
