package httpd

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/window"
)

// A request that holds the client's own history goes to the model as it came. If messages have to
// go, because they were purged or do not fit, the others become a context that exists only for this
// call. Its window then follows the same rules as any other, such as no result without its call.

// leastTokenBytes is about the fewest bytes of JSON that a token takes. A request that fits even so
// is not counted.
const leastTokenBytes = 2

// countedAtOnce is the number of messages after which ownFits looks at their sum.
const countedAtOnce = 32

var budgetPolicy, _ = body.ParsePolicy("budget") // a name that it knows

// respondOwn responds for a turn whose model reads the messages of the request.
func (t *turnStart) respondOwn(r *window.Request) (ok bool) {
	ctx, w := t.ctx, t.w
	budget, capacity := t.ownBudget()
	intact := !t.out.HasPurged() && !t.Shortened && t.Format != "openai-strict"
	if intact && !t.Measure && t.size() <= capacity*leastTokenBytes {
		return t.respondAsSent()
	}
	// The provider may accept a message that the store cannot read, and so cannot count.
	uncounted := func() bool {
		return intact && !t.Measure && t.Budget == 0 && t.respondAsSent()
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
	for batch := range slices.Chunk(kept, turn.MaxInput) {
		if !t.parse(batch) {
			return uncounted()
		}
		tokens += t.parsedTokens()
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

// lacksResent reports whether the budget has cut a message of the request from the window that was
// built for r. A cut drops newer tool steps before older questions, also if the client has resent
// the steps and not the questions. stored is the view without the turn.
func (t *turnStart) lacksResent(r *window.Request, stored *state.View) (lacks, ok bool) {
	// Otherwise the window has no more than the request, which would be cut too.
	if !t.out.Adds {
		return false, true
	}
	lost := t.describeWindow(r).LostToBudget()
	if len(lost) == 0 {
		return false, true
	}
	end := stored.Last
	if t.out.Cut > 0 {
		end = t.out.Cut - 1
	}
	previewed := t.w.view
	t.w.view = *stored
	log := &turnLog{past: &t.past, identity: t.identity()}
	places := turn.Align(t.inputPrints()[:t.out.First], log, end)
	t.w.view = previewed
	isLost := func(place uint64) bool { return place > 0 && lost.Has(stored.Ext.Edits.Shown(place)) }
	return slices.ContainsFunc(places, isLost), !log.failed
}

// ownFits reports whether the model can read all messages of the request.
func (t *turnStart) ownFits(r *window.Request) bool {
	_, capacity := t.ownBudget()
	tokens := r.Turn.Tokens
	for batch := range slices.Chunk(t.out.Unpurged(t.Input, 0), countedAtOnce) {
		if tokens > capacity || t.read(batch) != nil {
			return false
		}
		tokens += t.parsedTokens()
	}
	return tokens <= capacity
}

// parsedTokens returns the tokens of the messages in the parser.
func (t *turnStart) parsedTokens() (tokens uint64) {
	for i := range t.w.parser.Len() {
		tokens += uint64(t.w.parser.Message(i).Tokens)
	}
	return tokens
}

// ownBudget returns the budget of the request's own messages, and the tokens up to which they are
// left alone. The budget of the context does not bind a client that is only recorded.
func (t *turnStart) ownBudget() (budget, capacity uint64) {
	switch {
	case t.Budget > 0:
		budget = t.Budget
	case t.Mode == turn.Record || t.Extends || t.Whole:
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
