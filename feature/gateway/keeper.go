package gateway

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
)

const (
	// renewEvery is the time between renewals of the lease and of an idle draft.
	renewEvery = time.Second
	// draftEvery is the shortest time between two writes to a draft.
	draftEvery = 100 * time.Millisecond
	// draftPieceMax bounds the bytes of one write to a draft.
	draftPieceMax = 256 << 10
)

// errStopped is the cause with which a turn ends when its draft is stopped.
var errStopped = errors.New("the draft was stopped")

// keeper renews the lease of a turn and feeds its draft. It has its own goroutine, so that a slow
// leader never delays a token.
type keeper struct {
	turn *pendingTurn
	wake chan struct{}
	quit context.CancelFunc
	done chan struct{}
	// ended is canceled, with the reason, when the turn should end early.
	ended context.Context
	end   context.CancelCauseFunc

	// text is the reply so far, and only appended to. It is nil until the upstream begins to stream.
	text atomic.Pointer[[]byte]

	offset int  // how much of text the draft has
	begun  bool // the draft exists
	full   bool // the store accepts no more of it
}

func startKeeper(t *pendingTurn) *keeper {
	k := &keeper{turn: t, wake: make(chan struct{}, 1), done: make(chan struct{})}
	k.ended, k.end = context.WithCancelCause(context.Background())
	var ctx context.Context
	ctx, k.quit = context.WithCancel(context.Background())
	go k.run(ctx)
	return k
}

// show makes text, which extends that of the last call, the text of the draft. k may be nil.
func (k *keeper) show(text []byte) {
	if k == nil {
		return
	}
	k.text.Store(&text)
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// stop ends the goroutine and waits for it. It may be called again.
func (k *keeper) stop() {
	k.quit()
	<-k.done
}

func (k *keeper) run(ctx context.Context) {
	defer close(k.done)
	renew := time.NewTicker(renewEvery)
	defer renew.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-renew.C:
			err = k.renew(ctx)
		case <-k.wake:
		}
		// The pause comes first, so that a short reply needs no draft at all.
		if err == nil && feature.Sleep(ctx, draftEvery) == nil {
			err = k.feed(ctx)
		}
		switch {
		case errors.Is(err, client.ErrDraftEnded):
			k.end(errStopped)
		case errors.Is(err, client.ErrDeleted), err == errPurged:
			k.end(err)
		}
	}
}

// renew extends the lease. After a change of leader it takes the lock there, if that is free.
func (k *keeper) renew(ctx context.Context) error {
	t := k.turn
	now, err := t.call(ctx, http.MethodGet, "")
	if err == nil && t.Incarnation != "" && now.Incarnation != t.Incarnation {
		return errPurged
	}
	if err == nil {
		t.Incarnation = now.Incarnation // the turn reads it only after stop
	}
	return err
}

// feed writes the new text to the draft, or else a sign of life.
func (k *keeper) feed(ctx context.Context) error {
	t := k.turn
	if k.text.Load() == nil || t.thread != nil {
		return nil
	}
	if t.Incarnation == "" { // a draft needs its context
		if err := t.create(ctx); err != nil {
			return err
		}
		if err := k.renew(ctx); err != nil {
			return err
		}
	}
	text := *k.text.Load()
	end := min(len(text), k.offset+draftPieceMax)
	for end < len(text) && !utf8.RuneStart(text[end]) {
		end--
	}
	if k.full {
		end = k.offset
	}
	err := k.write(ctx, text[k.offset:end], turn.Lease)
	switch {
	case err == nil:
		k.offset, k.begun = end, true
	case errors.Is(err, client.ErrConflict):
		// A new leader has none of it. If a response was lost, it has more than we know.
		if at := feature.AsError(err).Offset; k.begun && at <= int64(len(text)) {
			k.offset = int(at)
		}
	case errors.Is(err, client.ErrTooLarge):
		k.full = true
	case errors.Is(err, client.ErrNotFound):
		return errPurged
	}
	return err
}

// write adds a piece to the draft, which expires after ttl without another.
func (k *keeper) write(ctx context.Context, piece []byte, ttl time.Duration) error {
	body := jsonscan.Fields{{"offset", encodeNumber(uint64(k.offset))}, {"ttl_ms", encodeNumber(uint64(ttl.Milliseconds()))}}
	if len(piece) > 0 {
		body = append(body, jsonscan.Field{"text", quote(string(piece))})
	}
	path := feature.ContextPath(k.turn.id, "/drafts/"+url.PathEscape(k.turn.key)+turn.Guard(k.turn.Incarnation))
	_, err := feature.Exchange(ctx, k.turn.store, http.MethodPost, path, body.Encode())
	return err
}

// abortDraft tells the readers of the draft if no message will come. Call it after stop.
func (k *keeper) abortDraft() {
	if k.begun && !k.turn.stored {
		_ = k.write(context.Background(), nil, time.Millisecond) // otherwise it expires later
	}
}
