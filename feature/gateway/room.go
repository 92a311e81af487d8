package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/backoff"
	"github.com/fastpaca/context-store/internal/sleep"
	"github.com/fastpaca/context-store/store/turn"
)

// The server charges a call's request and window to its caller. A call lasts minutes, so it gives
// up each of them as early as it can.

const (
	// windowWait is how long a turn waits for room for its window. Room returns as fast as the
	// provider reads the windows of other turns. Many proxies give up after a minute.
	windowWait = 50 * time.Second
	// maxResends bounds the calls that are repeated after upstream.ErrResend.
	maxResends = 3
)

// limitedResponse is the server's response writer, through which a call counts against its limits.
type limitedResponse interface {
	// ReserveStream counts the call against the caller's limit of streams.
	ReserveStream() error
	// ReleaseWindow returns the room that the server took for the turn's newest window.
	ReleaseWindow()
	// KeepOfRequest says how many bytes of its request the call still holds.
	KeepOfRequest(bytes int)
}

// reserveStream finds out before the provider is called whether the caller may have its stream.
func reserveStream(w http.ResponseWriter, r *request) error {
	limits, ok := w.(limitedResponse)
	if !ok || !r.fields.IsTrue("stream") {
		return nil
	}
	return limits.ReserveStream()
}

// awaitWindow is post, repeated while this node or the leader has no room for the window. One
// attempt cannot wait that long, because the lease of its lock would expire.
func (t *pendingTurn) awaitWindow(ctx context.Context) (turn.Window, error) {
	deadline := time.Now().Add(windowWait)
	for waits := 0; ; waits++ {
		window, err := t.post(ctx)
		if !errors.Is(err, client.Code("overloaded")) || time.Now().After(deadline) {
			return window, err
		}
		if t.want.Retry {
			t.unlock() // the POST may have used up the leader's note that the client's last attempt failed
		}
		if err := sleep.For(ctx, backoff.Delay(100*time.Millisecond, 2*time.Second, waits)); err != nil {
			return window, err
		}
	}
}

// windowSent frees the window of the turn while the model thinks.
func (x *exchange) windowSent() {
	x.turn.recycleWindow()
	if limits, ok := x.w.(limitedResponse); ok {
		limits.ReleaseWindow()
	}
}

// dropRequest frees the request, except for the messages that wait for the reply.
func (x *exchange) dropRequest() {
	x.request.body, x.request.fields, x.request.messages = nil, nil, nil
	x.request.checked = checkedList{}
	kept := 0
	if t := x.turn; t != nil && !t.stored {
		for i, m := range t.input {
			t.input[i] = slices.Clone(m) // it is a part of the request, which may be much larger
			kept += len(m)
		}
	}
	if limits, ok := x.w.(limitedResponse); ok {
		limits.ReleaseWindow()
		limits.KeepOfRequest(kept)
	}
}
