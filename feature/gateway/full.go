package gateway

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/sleep"
	"github.com/fastpaca/context-store/store/turn"
)

// A reply is paid for even if it cannot be stored, so a full store rejects a turn before the provider
// is called. A full node hands its shards over if others have room, and a turn waits for that first.

const (
	// handOverWait is how long it waits, which is several times what a hand-over takes.
	handOverWait = 10 * time.Second
	// handOverPoll is the pause between two questions to the leader meanwhile.
	handOverPoll = 200 * time.Millisecond
)

var errStorageFull = feature.Reject(http.StatusServiceUnavailable, client.ErrStorageFull,
	"the store's disk or memory is full, so the model was not called; retry when space is available")

// storageWait bounds a wait for a hand-over. The zero value is one that has not begun.
type storageWait struct{ deadline time.Time }

// pause returns when the next attempt is due, or errStorageFull once the time is up.
func (w *storageWait) pause(ctx context.Context) error {
	if w.deadline.IsZero() {
		w.deadline = time.Now().Add(handOverWait)
	}
	if time.Now().After(w.deadline) {
		return errStorageFull
	}
	return sleep.For(ctx, handOverPoll)
}

// mustBeStored reports whether the client gets an error unless the turn is stored. A retry whose
// response is stored already only reads it.
func (t *pendingTurn) mustBeStored() bool {
	return !t.want.ReadOnly && t.want.Mode != turn.Record && t.Response == ""
}

// awaitStorage returns when the leader of the context, which may be a new one, accepts writes.
func (t *pendingTurn) awaitStorage(ctx context.Context) error {
	t.recycleWindow() // the next POST builds another
	if t.Busy {
		t.Overlapped, t.want.Overlapped = true, true
	} else { // the POST has used up the leader's note of the client's last attempt
		t.want.Retry, t.want.Overlapped = t.Retry, t.Overlapped
	}
	for {
		if err := t.storage.pause(ctx); err != nil {
			return err
		}
		now, err := t.locked().RenewTurn(ctx, t.key, 0)
		if !now.Full && !isTemporary(err) {
			return err
		}
	}
}

// retryWhileFull waits for a hand-over in a write that precedes the turn.
func (r *request) retryWhileFull(write func() error) error {
	var wait storageWait
	for {
		err := write()
		if !errors.Is(err, client.ErrStorageFull) || r.mode == turn.Record {
			return err
		}
		if err := wait.pause(r.Context()); err != nil {
			return err
		}
	}
}
