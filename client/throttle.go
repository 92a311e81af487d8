package client

import (
	queue "container/list"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	codeOverloaded Code = "overloaded"

	// After "overloaded", the limit is throttleCut of the requests in flight, from throttleMin to throttleMax.
	// Hundreds pile up before a node rejects the first, and that many would delay its heartbeats.
	throttleCut = 0.75
	throttleMin = 16
	throttleMax = 32
	// throttleTime is how long the limit lasts after a request was last rejected or held back.
	throttleTime = 10 * time.Second

	// maxHeldCalls bounds the calls that wait to be sent.
	maxHeldCalls = 10_000
	// The queue is backlogged while its oldest call has waited over fairWait. The newest then goes
	// first, or else a lasting overload would make every call wait until just before its timeout.
	fairWait = 2 * time.Second
	// maxBacklog is the length at which a backlogged queue rejects new calls. A burst is served
	// whole, but the excess of a lasting overload would only fill memory.
	maxBacklog = 1000
)

// throttle limits a client's requests in flight while the store is overloaded. Backoff alone does not:
// new calls keep coming, and rejecting all their attempts would take the CPU that serves the others.
// A call beyond the limit sleeps until a request that ends passes its place on.
type throttle struct {
	mu       sync.Mutex
	inFlight float64
	limit    float64
	until    time.Time
	held     queue.List // of *heldCall, the oldest first
}

type heldCall struct {
	since    time.Time
	admitted chan struct{} // closed when the call has a place
}

// throttled makes an attempt when the limit allows it. If it never does, the error is the one that the
// store would most likely give.
func (c *Client) throttled(ctx context.Context, isNew bool, attempt func() error) (sent bool, err error) {
	if c.NoRetry { // the application decides when to send
		return true, attempt()
	}
	if !c.throttle.enter(ctx, isNew) {
		return false, &Error{Status: http.StatusServiceUnavailable, Code: codeOverloaded,
			Message: "the store is overloaded, so the client held this request back; retry with backoff, or send fewer at a time"}
	}
	defer func() { c.throttle.leave(err) }()
	return true, attempt()
}

// enter waits for a place. It fails if ctx ends first, or too many calls are waiting. isNew is false
// for a retry.
func (t *throttle) enter(ctx context.Context, isNew bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	limited := now.Before(t.until) || t.held.Len() > 0
	if !limited || t.inFlight < t.limit {
		t.inFlight++
		return true
	}
	excess := isNew && t.held.Len() >= maxBacklog && t.backlogged(now)
	if excess || t.held.Len() >= maxHeldCalls {
		return false
	}
	call := &heldCall{since: now, admitted: make(chan struct{})}
	entry := t.held.PushBack(call)

	t.mu.Unlock()
	select {
	case <-call.admitted:
	case <-ctx.Done():
	}
	t.mu.Lock()

	select {
	case <-call.admitted: // also if ctx has ended, so that leave passes the place on
		return true
	default:
		t.held.Remove(entry)
		return false
	}
}

// backlogged needs a queue that is not empty.
func (t *throttle) backlogged(now time.Time) bool {
	return now.Sub(t.held.Front().Value.(*heldCall).since) > fairWait
}

// leave adapts the limit to the result of an attempt, and gives the free places to held calls.
func (t *throttle) leave(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if err == nil {
		t.limit += 1 / max(t.limit, throttleMin) // one more for each round of requests, as in TCP
	} else if errors.Is(err, codeOverloaded) {
		t.limit = min(max(t.inFlight*throttleCut, throttleMin), throttleMax)
		t.until = now.Add(throttleTime)
	}
	t.inFlight--
	for t.held.Len() > 0 && t.inFlight < t.limit {
		next := t.held.Front()
		if t.backlogged(now) {
			next = t.held.Back()
		}
		call := t.held.Remove(next).(*heldCall)
		close(call.admitted)
		t.inFlight++
		t.until = now.Add(throttleTime)
	}
}
