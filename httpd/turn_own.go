package httpd

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/internal/feature/gateway/turns"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
)

// A request that holds the client's own history goes to the model as it came. If messages have to
// go, because they were purged or do not fit, the others become a context that exists only for this
// call. Its window then follows the same rules as any other, such as no result without its call.

// leastTokenBytes is about the fewest bytes of JSON that a token takes. A request that fits even so
// is not counted.
const leastTokenBytes = 2

var budgetPolicy, _ = body.ParsePolicy("budget") // a name that it knows

// respondOwn responds for a turn whose model reads the messages of the request.
func (t *turnStart) respondOwn(r *window.Request) (ok bool) {
	ctx, w := t.ctx, t.w
	budget, capacity := t.ownBudget()
	intact := len(t.out.Purged) == 0 && !t.Shortened && t.Format != "openai-strict"
	if intact && !t.Measure && t.size() <= capacity*leastTokenBytes {
		return t.respondAsSent()
	}
	// The provider may accept a message that the store cannot read, and so cannot count.
	uncounted := func() bool {
		return intact && !t.Measure && t.Budget == 0 && t.Mode == turns.Record && t.respondAsSent()
	}
	if !t.addInstructions(r) {
		return uncounted()
	}
	kept := t.out.Unpurged(t.Input, 0)
	if len(kept) == 0 && intact {
		return t.respondAsSent()
	}
	if len(kept) == 0 {
		writeError(ctx, errInvalidMessage, "all messages of the request were purged; send a new one")
		return false
	}
	w.view.Reset()
	r.Turn.Unstored = true
	w.parser.ForPolicy(w.rules, &budgetPolicy)
	tokens := r.Turn.Tokens
	for batch := range slices.Chunk(kept, turns.MaxInput) {
		if !t.parse(batch) {
			return uncounted()
		}
		for i := range batch {
			tokens += uint64(w.parser.Message(i).Tokens)
		}
		if !t.previewAppend(state.Defaults{TokenBudget: noBudget, Policy: budgetPolicy}) {
			return false
		}
	}
	if intact && tokens <= capacity {
		t.out.Estimate = tokens
		return t.respondAsSent()
	}
	r.Turn.Limit = min(cmp.Or(t.Limit, noBudget), budget)
	if tokens <= capacity {
		r.Turn.Limit = 0
	}
	if !t.build(r) {
		return false
	}
	t.recordCutRequest(r)
	return t.respondWithWindow()
}

// ownBudget returns the budget of the request's own messages, and the tokens up to which they are
// left alone. The budget of the context does not bind a client that is only recorded.
func (t *turnStart) ownBudget() (budget, capacity uint64) {
	switch {
	case t.Budget > 0:
		budget = t.Budget
	case t.Mode == turns.Record || t.Extends || t.Whole:
		budget = noBudget
	case t.w.view.Ext != nil:
		budget = t.w.view.Ext.Config.TokenBudget
	default:
		budget = t.defaults().TokenBudget
	}
	return budget, min(budget, cmp.Or(t.Capacity, noBudget))
}

// size returns the bytes of all that the model reads.
func (t *turnStart) size() uint64 {
	size := len(t.Overhead)
	for _, m := range slices.Concat(t.Instructions, t.Input) {
		size += len(m)
	}
	return uint64(size)
}

func (t *turnStart) respondAsSent() (ok bool) {
	t.out.AsSent = true
	t.respondWithoutWindow()
	return true
}
