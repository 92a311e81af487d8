package httpd

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/store/turn/record"
	"github.com/fastpaca/context-store/window"
)

const (
	// noBudget is a budget that cuts no request.
	noBudget = 1 << 32
	// leastResultTokens is the smallest size to which a tool result is shortened.
	leastResultTokens = 50
)

var errTurnTooLong = &apiError{status: fasthttp.StatusBadRequest, code: "context_length_exceeded"}

// turnStart builds the window of a turn: the one that the context would have if the input were
// stored, or else one of the request's own messages. Methods that return false have written the
// error, or set w.notLeader.
type turnStart struct {
	past
	turn.Request
	recall  *recall // nil without recall
	out     turn.Window
	prints  []turn.Print    // see inputPrints
	request *record.Request // set by recordRequest
	// selfContained says that the model can reply to the request alone: it holds a history, or
	// none is stored.
	selfContained bool
	repaired      bool // read has put another message in the place of one
}

func (t *turnStart) respondWithoutWindow() {
	endBody(t.ctx, t.out.AppendHead(beginBody(t.ctx, fasthttp.StatusOK)))
}

// respond writes the response.
func (t *turnStart) respond() (ok bool) {
	input := t.out.Unpurged(t.Input, t.out.First)
	if len(input) > turn.MaxInput && !t.out.Own {
		writeError(t.ctx, errInvalidMessage, "this turn stores at most "+strconv.Itoa(turn.MaxInput)+" new messages, and has "+
			strconv.Itoa(len(input))+"; append the older ones with POST /v1/contexts/{id}/messages first")
		return false
	}
	if (t.Format == "" || t.out.Own) && !t.recordRequest() {
		return false
	}
	if t.Format == "" {
		t.respondWithoutWindow()
		return true
	}
	if t.w.view.Ext == nil {
		t.w.parser.For(t.w.rules, t.s.counters.of(t.s.cfg.Counter, t.New.Estimator))
		defaults := t.defaults()
		t.w.parser.ForPolicy(t.w.rules, &defaults.Policy)
	}
	r := window.Request{Budget: t.Budget, Render: message.Options{Format: t.Format, Cache: t.Cache, KeepThinking: t.KeepThinking}}
	r.Turn.Limit = t.Limit
	if t.Whole {
		r.Budget = cmp.Or(t.Budget, noBudget)
	}
	if t.out.Own {
		return t.respondOwn(&r)
	}
	return t.respondStored(&r, input)
}

// respondStored responds with the window of the context.
func (t *turnStart) respondStored(r *window.Request, input [][]byte) (ok bool) {
	ctx, w := t.ctx, t.w
	if w.view.Ext == nil {
		t.recall = nil
	}
	if t.recall != nil {
		r.Turn.Recall = t.recall.tokens
	}
	stored, located := w.view, t.out
	if !t.addInstructions(r) || !t.preview(input) {
		return false
	}
	// Nobody has chosen the gateway's default budget, so it must not fail a request. The
	// messages then get that budget beside the tools and instructions.
	budget := w.view.Ext.Config.TokenBudget
	if r.Budget == 0 && budget == t.New.TokenBudget && r.Turn.Tokens >= budget {
		r.Budget = noBudget
		r.Turn.Limit = min(cmp.Or(t.Limit, noBudget), r.Turn.Tokens+budget)
	}
	if !t.build(r) {
		return false
	}
	t.out.UsedTokens = w.window.Used()
	t.noteBudget(r)
	lacks, ok := t.lacksResent(r, &stored)
	if !ok {
		return false
	}
	// A window has no empty messages, and a first turn may have no others.
	empty := t.Mode != "" && !t.Partial && t.out.Anchor == 0 && len(input) > 0 && t.out.Truncated >= len(input)
	altered := t.selfContained && t.repaired
	if empty || altered || lacks && t.ownFits(r) {
		w.view, t.out = stored, located
		t.out.Own, t.out.Adds = true, false
		return t.respond()
	}
	// The provider may need what the window has left out as incomplete.
	t.out.Adds = t.out.Adds || t.selfContained && t.out.Truncated > 0
	if t.Whole && w.window.IsCut() && t.out.Truncated > 0 {
		writeError(ctx, errTurnTooLong, `the policy or budget of the context leaves out messages, and "truncation" is "disabled"; `+
			`send "truncation":"auto", or give the context the policy "budget"`)
		return false
	}
	if !t.addRecall(r) {
		return false
	}
	t.recordStored(r)
	return t.respondWithWindow()
}

// build builds and measures the window of w.view. No cut removes the newest step, so if that alone
// is too large for the model, its results are shortened for this call as by max_tool_result_tokens.
func (t *turnStart) build(r *window.Request) (ok bool) {
	w := t.w
	if !t.s.buildWindow(t.ctx, w, r) {
		return false
	}
	t.measure(r)
	if !t.Shorten || t.out.Estimate <= t.Capacity {
		return true
	}
	put := state.Put{ID: w.id, HasPolicy: true, Policy: w.view.Ext.Config.Policy}
	most := min(t.Limit*3/4, uint64(cmp.Or(put.Policy.MaxResult, math.MaxUint32)))
	for ; most >= leastResultTokens && t.out.Estimate > t.Limit; most /= 2 {
		put.Policy.MaxResult = uint32(most)
		if !t.previewCommand(state.EncodePut(nil, &put)) || !t.s.buildWindow(t.ctx, w, r) {
			return false
		}
		t.measure(r)
	}
	return true
}

// measure describes the window that was built for r.
func (t *turnStart) measure(r *window.Request) {
	w := t.w
	t.out.Truncated = w.window.LeftOut()
	t.out.Beside = w.window.Beside(&r.Turn)
	t.out.Estimate = w.view.Ext.Usage.Ours(w.window.Used()) + t.out.Beside
}

// addRecall quotes earlier messages in the room that the window has left for them.
func (t *turnStart) addRecall(r *window.Request) (ok bool) {
	w := t.w
	if t.recall == nil {
		return true
	}
	ceiling := w.window.TurnCeiling(r, 0)
	t.recall.ceiling = t.Budget
	t.recall.readWindow(w)
	quotation, ok := t.s.quote(t.ctx, w, t.recall, ceiling-min(w.window.Used(), ceiling))
	if !ok {
		return false
	}
	quotation.At, quotation.StaleBefore = t.recall.place()
	w.window.QuoteInTurn(quotation)
	t.measure(r)
	t.out.UsedTokens = w.window.Used()
	return true
}

func (t *turnStart) respondWithWindow() (ok bool) {
	ctx, w := t.ctx, t.w
	if w.local {
		// The gateway keeps the response, and recycles it. Rendered messages are mostly
		// smaller than stored ones.
		size := 0
		w.window.Each(func(json []byte) { size += len(json) })
		beginBody(ctx, fasthttp.StatusOK)
		t.s.endLarge(ctx, w, w.window.AppendMessages(t.out.AppendHead(turn.Buffer(size))))
	} else {
		buf := windowBodies.Get().(*[]byte)
		*buf = w.window.AppendMessages(t.out.AppendHead((*buf)[:0]))
		t.s.endWindow(ctx, w, buf)
	}
	return t.ctx.Response.StatusCode() == fasthttp.StatusOK
}

// defaults returns the settings that the context gets if the turn creates it.
func (t *turnStart) defaults() state.Defaults {
	d := state.Defaults{TokenBudget: state.DefaultTokenBudget, Policy: *t.s.defaultPolicy()}
	if t.s.cfg.Defaults != nil {
		d.TokenBudget = t.s.cfg.Defaults.TokenBudget
	}
	d.TokenBudget = cmp.Or(t.New.TokenBudget, d.TokenBudget)
	if t.New.BudgetPolicy {
		d.Policy = budgetPolicy
	}
	return d
}

// read checks messages as the write of the turn will, and leaves them in the parser.
func (t *turnStart) read(messages [][]byte) *body.Error {
	err := t.w.parser.ParseAppend(appendBodyOf(messages))
	if err != nil && err.Kind == body.InvalidMessage && t.Repairs {
		t.repaired = true
		return t.w.parser.ParseAppend(appendBodyOf(turn.Storable(messages, "user")))
	}
	return err
}

func appendBodyOf(messages [][]byte) []byte {
	return slices.Concat([]byte(`{"messages":[`), bytes.Join(messages, []byte{','}), []byte(`]}`))
}

// parse is read, and writes the error.
func (t *turnStart) parse(messages [][]byte) (ok bool) {
	err := t.read(messages)
	if err != nil {
		writeBodyError(t.ctx, err)
	}
	return err == nil
}

// addInstructions gives r the instructions in the form of stored messages, and the tokens of all
// that the request has beside the window.
func (t *turnStart) addInstructions(r *window.Request) (ok bool) {
	count, estimator := t.s.cfg.Counter.Count, t.New.Estimator
	if e := t.w.view.Ext; e != nil {
		estimator = e.Config.Estimator
	}
	if own := t.s.counters.of(t.s.cfg.Counter, estimator); own != nil {
		count = own
	}
	r.Turn.Tokens = uint64(count(t.Overhead))
	if len(t.Instructions) > 0 && !t.parse(t.Instructions) {
		return false
	}
	for i := range t.Instructions {
		m := t.w.parser.Message(i)
		r.Turn.Instructions = append(r.Turn.Instructions, state.StoredLike(nil, m.Fields, m.Tokens))
		r.Turn.Tokens += uint64(m.Tokens)
	}
	return true
}

// preview replaces w.view by the view after the cut and the input.
func (t *turnStart) preview(input [][]byte) (ok bool) {
	s, ctx, w := t.s, t.ctx, t.w
	switch {
	case len(input) > 0 && !t.parse(input):
		return false
	case t.out.Cut > 0:
		f := s.newFinder(ctx, w)
		plan := edit.NewPlan(&f.Finder, &w.parser)
		plan.Header.ID = w.id
		return f.planned(plan.RewriteAt(t.out.Cut, len(input))) && t.previewCommand(s.appendEdit(nil, w, plan))
	case len(input) > 0:
		return t.previewAppend(t.defaults())
	case t.out.Anchor == 0 && len(t.Instructions) > 0 && t.Format != "anthropic":
		// The model opens the conversation. The instructions take the place of this
		// message.
		return t.preview([][]byte{[]byte(`{"role":"system","content":"-",` + window.InstructionsMark + `}`)})
	case t.out.Anchor == 0:
		writeError(ctx, errInvalidMessage, "the first turn of a context needs at least one message that is not a system message")
		return false
	}
	return true
}

// previewAppend adds the parsed messages to w.view. An empty view gets the defaults.
func (t *turnStart) previewAppend(defaults state.Defaults) (ok bool) {
	w := t.w
	cmd := w.parser.AppendCommand(nil, state.BeginAppend, state.AppendHeader{ID: w.id, Create: w.view.Ext == nil})
	if w.view.Ext == nil {
		cmd = defaults.AppendTo(cmd)
	}
	return t.previewCommand(cmd)
}

func (t *turnStart) previewCommand(cmd []byte) (ok bool) {
	var res state.Result
	t.w.view, res = t.w.view.Preview(t.w.rules, cmd)
	switch {
	case res.Conflict == state.ConflictEditsFull:
		writeTooManyEdits(t.ctx)
	case res.Code != state.CodeOK:
		writeOutcome(t.ctx, res.Code)
	}
	return res.Code == state.CodeOK
}
