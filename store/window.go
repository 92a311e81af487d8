package store

import (
	"hash/maphash"
	"sync"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/models"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/window"
)

// BuildWindow fills Window from View.
func (op *Op) BuildWindow(r *window.Request) error {
	r.Count = (*partCounter)(op)
	r.Counts = op.countsFor(r)
	r.Images = op.windowImages()
	op.completeCaching(r)
	if op.Room != nil && !r.Claim { // a claim is committed by now
		r.Room = (*windowRoom)(op)
	}
	switch err := op.Window.Build(&op.View, op.pooledHistory(), r).(type) {
	case nil:
		op.warnOfSlidingWindow()
		return nil
	case *window.BudgetError:
		return ErrBudgetTooSmall.New(err.Error(), Detail{"needed_tokens", err.Needed})
	case *window.OverheadError:
		return ErrBudgetTooSmall.New(err.Error())
	default:
		return op.ExplainLoad(op.history.Explain(err))
	}
}

// windowRoom is the Room of an operation, for its window.
type windowRoom Op

// Reserve implements window.Request.Room. A small window may need none, since the response may have only its changes.
func (op *windowRoom) Reserve(bytes int) error {
	if bytes <= FreeLoad {
		return nil
	}
	return op.Room.Reserve(bytes)
}

// windowImages returns window.Request.Images. Prices without details are too close to each other to be
// worth the memo of a context, which each change of the price discards.
func (op *Op) windowImages() models.Images {
	images := op.WindowEstimator().Media.Images
	if !images.HasDetails() {
		return models.Images{}
	}
	return images
}

// partCounter counts parts with the estimator of an operation's window. Unlike a closure, it costs
// a read no allocation.
type partCounter Op

// PartTokens implements selector.Counter.
func (op *partCounter) PartTokens(m *message.Message, part int) int {
	e := (*Op)(op).WindowEstimator()
	return m.TokensWith(part, e.Count, e.Media)
}

// maxWarnings bounds the contexts that a process warns about. An application gives all of its
// contexts the same settings, so further lines would say nothing new.
const maxWarnings = 100

// warnings remembers the contexts about which one warning has been logged.
type warnings struct {
	mu     sync.RWMutex
	hashes map[uint64]struct{} // not ids, which a purge would have to remove
}

var warningSeed = maphash.MakeSeed()

// add reports whether id is new, and there is room for it.
func (c *warnings) add(id []byte) bool {
	hash := maphash.Bytes(warningSeed, id)
	isDue := func() bool {
		_, known := c.hashes[hash]
		return !known && len(c.hashes) < maxWarnings
	}
	c.mu.RLock()
	due := isDue()
	c.mu.RUnlock()
	if !due {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !isDue() {
		return false
	}
	if c.hashes == nil {
		c.hashes = map[uint64]struct{}{}
	}
	c.hashes[hash] = struct{}{}
	return true
}

// warnOfSlidingWindow logs the first window of a context whose start moves with each message. The
// policy last_n does that in long chats, and the provider then charges the full price for every
// request.
func (op *Op) warnOfSlidingWindow() {
	if !op.Window.Slides() || !op.store.slideWarnings.add(op.ID) {
		return
	}
	policy := &op.View.Ext.Config.Policy
	op.store.Logger.Line(ops.LevelWarn, "window_slides").Bytes("context_id", op.ID).Str("policy", policy.Name()).Uint("limit", uint64(policy.Limit)).
		Send(`the policy drops the oldest message with each new one, so the provider's prompt cache never holds; ` +
			`PUT the context with {"policy":"budget"}`)
}
