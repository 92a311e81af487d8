package gateway

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/feature/gateway/turns"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/window"
)

const (
	// lockWait is how long a turn waits for the turns before it in the same context.
	lockWait = 30 * time.Second
	// lockPollMax is the longest pause between two attempts to take the lock.
	lockPollMax = 100 * time.Millisecond
	// commitWait is how long a complete reply waits for a leader that stores it.
	commitWait = 20 * time.Second
	// usageTolerance is the fraction of a request by which the provider's count may differ from
	// ours before it is reported. A report is a second write.
	usageTolerance = 50
)

var (
	errBusy = feature.Reject(http.StatusConflict, codeBusy,
		"another turn of this context is in progress, and nothing was stored; retry when it has ended")
	errOvertaken = feature.Reject(http.StatusConflict, client.ErrConflict,
		"the context changed while the model replied, and nothing was stored; retry")
	errPurged = feature.Reject(http.StatusNotFound, client.ErrNotFound,
		"the context was purged while the model replied, and nothing was stored")
)

// turn is one input and its reply in a context.
type turn struct {
	store *client.Client
	id    string
	key   string // of its lock, draft and write

	turns.Window
	input    [][]byte // the messages to store before the reply
	digest   uint64
	readOnly bool
	after    uint64 // see turns.Request.After
	// fork is the id of the context that gets the turn, if Window.Fork is set.
	fork string
	// forkIncarnation is set once the fork exists, unless its leader is too old to name it.
	forkIncarnation string
	forks           *Forks
	// anonymous says that nobody knows the context before the reply, so nobody follows a draft.
	anonymous bool

	keeper *keeper // nil while the turn has no lock
	stored bool
}

// begin takes the lock of the context id, and builds the window. The caller calls end.
func (g *gateway) begin(r *request, store *client.Client, id string, want turns.Request) (t *turn, err error) {
	t = &turn{store: store, id: id, digest: want.Digest, readOnly: want.ReadOnly, after: want.After, forks: g.Forks}
	if t.key, err = r.key(); err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(lockWait); ; want.Overlapped = true {
		if t.Window, err = t.call(r.Context(), http.MethodPost, "", want.Encode()); err == nil && t.Busy && !t.Fork {
			if t.Overlapped, err = true, t.awaitLock(r.Context(), deadline); err == nil {
				continue
			}
		}
		break
	}
	if err != nil {
		t.unlock()
		return nil, err
	}
	for _, m := range want.Input[t.First:] {
		t.input = append(t.input, slices.Clone(m)) // the request may be much larger
	}
	if t.Fork && !t.readOnly {
		t.fork, err = t.newForkID(r.Context())
	} else if !t.readOnly {
		t.keeper = startKeeper(t)
	}
	return t, err
}

// keepFirstInstructions adds system messages to the input of a context's first turn. A client that
// sends only new messages sends them once.
func (t *turn) keepFirstInstructions(instructions [][]byte) {
	for i := 0; t.Anchor == 0 && i < len(instructions); i++ {
		marked := jsonscan.ParseFields(instructions[i]).Without("metadata").Around([]byte(window.InstructionsMark))
		t.input = slices.Insert(t.input, i, slices.Concat(marked...))
	}
}

// call makes one of the calls that package turns describes.
func (t *turn) call(ctx context.Context, method, query string, body []byte) (turns.Window, error) {
	response, err := feature.Exchange(ctx, t.store, method, feature.ContextPath(t.id, "/turns/"+url.PathEscape(t.key)+query), body)
	if err != nil || method == http.MethodDelete {
		return turns.Window{}, err
	}
	return turns.DecodeWindow(response)
}

// awaitLock returns when the turn has the lock.
func (t *turn) awaitLock(ctx context.Context, deadline time.Time) error {
	for pause := time.Millisecond; time.Now().Before(deadline); pause = min(2*pause, lockPollMax) {
		if err := sleep(ctx, pause); err != nil {
			return err
		}
		if now, err := t.call(ctx, http.MethodGet, "", nil); err != nil || !now.Busy {
			return err
		}
	}
	return errBusy
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// target returns the id of the context that gets the turn, and its last seq before the turn.
func (t *turn) target() (id string, last uint64) {
	if t.fork != "" {
		return t.fork, t.Kept
	}
	return t.id, t.LastSeq
}

// end releases the lock. It may be called again, and t may be nil.
func (t *turn) end() {
	if t == nil || t.keeper == nil {
		return
	}
	t.keeper.stop()
	if !t.stored {
		t.keeper.abortDraft()
	}
	t.keeper = nil
	t.unlock()
}

// unlock tells the leader that the turn is over. If that fails, the lease expires.
func (t *turn) unlock() {
	query := ""
	if !t.stored {
		query = "?failed=" + strconv.FormatUint(t.digest, 10) + "&overlapped=" + strconv.FormatBool(t.Overlapped)
	}
	_, _ = t.call(context.Background(), http.MethodDelete, query, nil)
}

// commit stores the input and the reply in one write, and ends the turn. It goes on after the
// client has left. inputTokens is the provider's count of the request, or 0.
func (t *turn) commit(reply [][]byte, inputTokens uint64) (err error) {
	if t == nil || t.readOnly {
		return nil
	}
	defer t.end()
	ctx, cancel := context.WithTimeout(context.Background(), commitWait)
	defer cancel()
	messages := jsonscan.AppendList(nil, slices.Concat(t.input, reply))
	if t.fork != "" {
		err = t.commitToFork(ctx, messages)
	} else {
		t.keeper.stop()
		err = t.commitHere(ctx, messages)
	}
	if err != nil {
		return err
	}
	// A failure of the report does not concern the caller, and the next turn repeats it.
	id, _ := t.target()
	if differs := max(inputTokens, t.UsedTokens) - min(inputTokens, t.UsedTokens); inputTokens > 0 && t.UsedTokens > 0 &&
		differs > inputTokens/usageTolerance {
		report := jsonscan.Fields{{"used_tokens", encodeNumber(t.UsedTokens)}, {"input_tokens", encodeNumber(inputTokens)}}
		below := "/usage" + turns.Guard(t.Incarnation)
		if t.fork != "" {
			below = "/usage" + turns.Guard(t.forkIncarnation)
		}
		_, _ = feature.Call(ctx, t.store, http.MethodPost, feature.ContextPath(id, below), report.Encode())
	}
	return nil
}

// commitHere writes to the context that the window came from.
func (t *turn) commitHere(ctx context.Context, messages []byte) error {
	for {
		var now turns.Window
		err := retry(ctx, func() (err error) {
			now, err = t.call(ctx, http.MethodGet, "?anchor="+strconv.FormatUint(t.Anchor, 10), nil)
			return err
		})
		if err == nil {
			err = t.checkUnchanged(now.State)
		}
		if err != nil {
			return err
		}
		below, body := "/messages", jsonscan.Fields{{"if_version", encodeNumber(now.Version)}, {"messages", messages}}
		if t.Cut > 0 {
			below, body = "/rewrite", body.With("from_seq", encodeNumber(t.Cut))
		} else if now.Incarnation == "" {
			below += "?create=true"
		}
		// After a conflict, a summary or another write has come between the two calls.
		if err := t.write(ctx, t.id, below+turns.Guard(now.Incarnation), body); !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
}

// checkUnchanged returns an error unless the reply still fits the end of the context. Summaries,
// edits and appends through the API do no harm, but another turn does.
func (t *turn) checkUnchanged(now turns.State) error {
	grown := now.LastSeq != t.LastSeq
	switch {
	case t.Incarnation != "" && now.Incarnation != t.Incarnation:
		return errPurged
	case now.Anchor != t.Anchor, grown && (!now.Held || t.Cut > 0):
		t.Overlapped = true
		return errOvertaken
	}
	return nil
}

// write stores the turn. The key makes a repetition safe, and ends the draft.
func (t *turn) write(ctx context.Context, id, below string, body jsonscan.Fields) error {
	write := client.Request{Method: http.MethodPost, Path: feature.ContextPath(id, below), Body: body.Encode(), Key: t.key}
	err := retry(ctx, func() error { return t.store.Do(ctx, write, nil) })
	// After a temporary error the write may still happen.
	if t.stored = err == nil || isTemporary(err); errors.Is(err, client.Code("invalid_message")) {
		return badGateway("the turn cannot be stored: " + asClientError(err).Message)
	}
	return err
}

func isTemporary(err error) bool { return err != nil && asClientError(err).Temporary() }

// retry repeats a call while it fails for a temporary reason, such as an election.
func retry(ctx context.Context, call func() error) error {
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		if err := call(); !isTemporary(err) || sleep(ctx, pause) != nil {
			return err
		}
	}
}
