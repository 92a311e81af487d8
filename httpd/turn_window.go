package httpd

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/fastpaca/context-store/internal/feature/gateway/turns"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/edit"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
	"github.com/valyala/fasthttp"
)

// turnStart builds the window of a turn: the one that the context would have if the input were
// stored. Methods that return false have written the error, or set w.notLeader.
type turnStart struct {
	past
	turns.Request
	out turns.Window
}

// locate finds which messages of the request are new, and where they continue the live view.
func (t *turnStart) locate() (ok bool) {
	v, out := &t.w.view, &t.out
	switch {
	case t.After > 0 && v.Ext == nil:
		writeOutcome(t.ctx, state.CodeNotFound)
		return false
	case t.After > 0:
		place, live := v.Ext.Edits.Place(t.After)
		if !live || t.After > v.Last {
			writeNoMessage(t.ctx, "", t.After)
			return false
		}
		if place < out.Anchor {
			out.Cut = v.Ext.Edits.Up(place + 1)
		}
		out.Fork, out.Kept = out.Busy || out.Cut > 0, uint64(v.Ext.Edits.Count(1, place))
		return true
	case v.Ext == nil:
		return true
	}
	failed, overlapped := t.s.turns.TakeFailure(string(t.w.id), t.Digest)
	out.Overlapped = t.Overlapped || t.Retry && overlapped
	recent := time.Since(time.UnixMilli(v.UpdatedMs)) < turns.RetryWindow
	ok, after := true, v.Last+1
	out.First, out.Cut = turns.Match(t.Input, func() (m turns.Stored, _ bool) {
		m.Place = v.Ext.Edits.Down(after - 1)
		if m.Hidden = int(after - 1 - m.Place); m.Hidden > 0 {
			m.Erased = m.Hidden
			for _, r := range ring.Without([]ring.Range{{From: m.Place + 1, To: after - 1}}, v.Ext.Erased) {
				m.Erased -= int(r.To + 1 - r.From)
			}
		}
		if after = m.Place; m.Place > 0 {
			m.JSON, ok = t.message(v.Ext.Edits.Shown(m.Place))
		}
		return m, ok
	}, turns.Options{Retry: t.Retry && !failed && recent, Overlapped: out.Overlapped})
	if out.Cut > 0 { // a rewrite would take an empty place for the seq of a message that has moved
		out.Cut = v.Ext.Edits.Up(out.Cut)
	}
	return ok
}

// respond writes the response.
func (t *turnStart) respond() (ok bool) {
	s, ctx, w := t.s, t.ctx, t.w
	input := t.Input[t.out.First:]
	if len(input) > turns.MaxInput {
		writeError(ctx, errInvalidMessage, "a turn stores at most "+strconv.Itoa(turns.MaxInput)+" new messages, and this one has "+
			strconv.Itoa(len(input))+"; append the older ones with POST /v1/contexts/{id}/messages first")
		return false
	}
	if t.Format == "" {
		endBody(ctx, t.out.AppendHead(beginBody(ctx, fasthttp.StatusOK)))
		return true
	}
	r := window.Request{Budget: t.Budget, Render: message.Options{Format: t.Format, Cache: t.Cache, KeepThinking: t.KeepThinking}}
	r.Turn.Instructions, r.Turn.Tokens, ok = t.instructions()
	if !ok || !t.preview(input) || !s.buildWindow(ctx, w, &r) {
		return false
	}
	t.out.UsedTokens, t.out.Truncated = w.window.Used(), w.window.Truncated()
	buf := windowBodies.Get().(*[]byte)
	*buf = w.window.AppendMessages(t.out.AppendHead((*buf)[:0]))
	s.endWindow(ctx, w, buf)
	return ctx.Response.StatusCode() == fasthttp.StatusOK
}

// parse checks messages as an append does, and leaves them in the parser.
func (t *turnStart) parse(messages [][]byte) (ok bool) {
	err := t.w.parser.ParseAppend(slices.Concat([]byte(`{"messages":[`), bytes.Join(messages, []byte{','}), []byte(`]}`)))
	if err != nil {
		writeBodyError(t.ctx, err)
	}
	return err == nil
}

// instructions returns the instructions in the form of stored messages, and the tokens of all that
// the request has beside the window.
func (t *turnStart) instructions() (lead [][]byte, tokens uint64, ok bool) {
	count := t.s.cfg.Counter.Count
	if e := t.w.view.Ext; e != nil {
		if own := t.s.counters.of(t.s.cfg.Counter, e.Config.Estimator); own != nil {
			count = own
		}
	}
	tokens = uint64(count(t.Overhead))
	if len(t.Instructions) > 0 && !t.parse(t.Instructions) {
		return nil, 0, false
	}
	for i := range t.Instructions {
		m := t.w.parser.Message(i)
		lead, tokens = append(lead, state.StoredLike(nil, m.Fields, m.Tokens)), tokens+uint64(m.Tokens)
	}
	return lead, tokens, true
}

// preview replaces w.view by the view after the cut and the input.
func (t *turnStart) preview(input [][]byte) (ok bool) {
	s, ctx, w := t.s, t.ctx, t.w
	var cmd []byte
	switch {
	case len(input) > 0 && !t.parse(input):
		return false
	case t.out.Cut > 0:
		f := s.newFinder(ctx, w)
		plan := edit.NewPlan(&f.Finder, &w.parser)
		plan.Header.ID = w.id
		if !f.planned(plan.RewriteAt(t.out.Cut, len(input))) {
			return false
		}
		cmd = s.appendEdit(nil, w, plan)
	case len(input) > 0:
		cmd = w.parser.AppendCommand(nil, state.BeginAppend, state.AppendHeader{ID: w.id, Create: w.view.Ext == nil})
		if w.view.Ext == nil && s.cfg.Defaults != nil {
			cmd = s.cfg.Defaults.AppendTo(cmd)
		}
	case t.out.Anchor == 0 && len(t.Instructions) > 0 && t.Format != "anthropic":
		// The model opens the conversation. The instructions take the place of this
		// message.
		return t.preview([][]byte{[]byte(`{"role":"system","content":"-",` + window.InstructionsMark + `}`)})
	case t.out.Anchor == 0:
		writeError(ctx, errInvalidMessage, "the first turn of a context needs at least one message that is not a system message")
		return false
	default:
		return true
	}
	var res state.Result
	switch w.view, res = w.view.Preview(w.rules, cmd); {
	case res.Conflict == state.ConflictEditsFull:
		writeTooManyEdits(ctx)
	case res.Code != state.CodeOK:
		writeOutcome(ctx, res.Code)
	}
	return res.Code == state.CodeOK
}
