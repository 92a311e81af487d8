package httpd

import (
	"slices"
	"strconv"
	"time"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// Requests that replace, remove or rewrite messages take these steps:
//
// 	1. parse the body                                       the handlers in edit_routes.go
// 	2. find the messages that it names, in the context as   plan
// 	   it is now, and make one command of all changes
// 	3. carry that through the log. If somebody else has     edit
// 	   edited the context since step 2, begin there again
// 	4. answer what became of each message                   the handlers

const (
	// editTries bounds how often an edit begins again. On one node edits of a context wait for
	// each other: only a purge, a change of the leader or an answer that was lost can come between.
	editTries = 10
	// editPause is the pause before the second try. Each further one is twice as long, all
	// together a second.
	editPause = time.Millisecond
)

// editing is one request that edits a context.
type editing struct {
	*finder
	key, text []byte // the idempotency key, nil for none, and the body
	change    state.Edit
	summary   *summaryPlan
	// sent are the messages of the body that are written, by their place in it.
	sent []int
	// found has the message that was there for each one of the body.
	found []found
	// none says that nothing can be changed. With a key the shard is asked all the same: the
	// request may be the repetition of one that has changed it.
	none bool
}

// edit carries out an edit. plan fills e.change; it returns false if it has answered the request.
// The result is nil where the request was answered, or goes to another node.
func (s *Server) edit(ctx *fasthttp.RequestCtx, w *work, key, text []byte, plan func(e *editing) bool) (e *editing, r *shard.Request) {
	f, ok := s.openFinder(ctx, w)
	if !ok {
		return nil, nil
	}
	defer f.close()
	e = &editing{finder: f, key: key, text: text}
	r = shard.AcquireRequest()
	for try := range editTries {
		e.change, e.sent, e.found, e.none = state.Edit{Seen: w.view.Version}, e.sent[:0], e.found[:0], false
		e.summary = planSummary(&w.view)
		if !plan(e) {
			break
		}
		if e.summary.hasSummary() && e.summary.bytes > copiesMax {
			writeError(ctx, errPayloadTooLarge, "the summary has too many copies of the edited messages to replace them all, "+
				"and nothing was written; compact the context again without them")
			break
		}
		if guard, version := &e.change, w.view.Version; e.none && key == nil {
			if guard.HasIfVersion && guard.IfVersion != version {
				writeConflict(ctx, "version", guard.IfVersion, version)
				break
			}
			r.Result.Version = version
			return e, r
		}
		r.Cmd, r.For = e.command(r.Cmd[:0]), w.view.Context()
		s.store.Do(state.Of(w.id), r)
		switch res := &r.Result; {
		case res.Code == state.CodeConflict && res.Conflict == state.ConflictEdited && e.none:
			return e, r // no repetition: the caller says what is missing
		case res.Code == state.CodeConflict && res.Conflict == state.ConflictEdited:
			time.Sleep(editPause << try) // a purge may be under way
			if !s.read(ctx, w) {
				shard.ReleaseRequest(r)
				return nil, nil
			}
			e.run = e.run[:0] // what was read of its history may be purged
			continue
		case res.Code == state.CodeConflict && res.Conflict == state.ConflictEditsFull:
			writeTooManyEdits(ctx)
		case s.outcome(ctx, w, r):
			if res.Deduplicated {
				w.view = res.View
			} else {
				s.countEdit(e, res)
			}
			return e, r
		}
		shard.ReleaseRequest(r)
		return nil, nil
	}
	if ctx.Response.StatusCode() == fasthttp.StatusOK && !w.notLeader {
		writeError(ctx, errOverloaded, "too many concurrent edits of this context and nothing was written; retry with backoff")
	}
	shard.ReleaseRequest(r)
	return nil, nil
}

func writeTooManyEdits(ctx *fasthttp.RequestCtx) {
	writeError(ctx, errTooManyEdits, "the history of this context has "+strconv.Itoa(state.EditsMax)+
		" edits, which is the maximum, and nothing was written; rewrite it from an earlier message, or continue in a new context")
}

// command appends the command for e.change and the messages in e.sent.
func (e *editing) command(dst []byte) []byte {
	c := &e.change
	c.ID, c.Summary = e.w.id, e.summary.command()
	if e.key != nil {
		c.HasKey, c.Key, c.BodyHash = true, hash16(e.key), hash16(e.text)
	}
	if e.none {
		c.Removed = []uint64{0} // no message: refused unless the key is known
	}
	dst = state.BeginEdit(dst, c)
	for _, i := range e.sent {
		msg := e.w.parser.Message(i)
		dst = state.AppendMessage(dst, &msg)
	}
	return e.s.withGoneTokens(e.w, dst, c.Gone(&e.w.view))
}

// write adds message i of the body to the command, in the place of the message replaced, or at the
// end if that is 0.
func (e *editing) write(i int, replaced uint64) {
	e.w.parser.Recount(i, &e.w.view)
	e.w.parser.Count(i)
	e.sent = append(e.sent, i)
	e.change.Replaces = append(e.change.Replaces, replaced)
}

// guard takes over if_version.
func (e *editing) guard(b *body.Edit) {
	e.change.HasIfVersion, e.change.IfVersion = b.HasIfVersion, b.IfVersion
}

// countEdit counts and logs the messages that an edit has written.
func (s *Server) countEdit(e *editing, res *state.Result) {
	p := &e.w.parser
	for _, i := range e.sent {
		tokens, counted := p.Tokens(i)
		s.metrics.appended(e.w.tally, p.Role(i), tokens, counted)
	}
	s.log.appended(e.w.id, res.FirstSeq, res.Count, res.Version)
}

const (
	// restoreMessages and restoreBytes bound what a rewrite brings back into the window.
	restoreMessages = 1000
	restoreBytes    = 4 << 20
)

// cut makes the command take everything from a place on out of the live view. Where the window does
// not reach back to it, the newest messages before it come along, as many as the budget allows.
func (e *editing) cut(place uint64) (ok bool) {
	v := &e.w.view
	e.change.Cut = place
	if e.change.Restores = !v.Reaches(place); !e.change.Restores {
		return true
	}
	e.change.Restored, ok = e.before(v.Ext.Edits, place, v.RestoreTokens())
	return ok
}

// before returns the newest messages before a place of a live view, with at most room tokens.
func (e *past) before(edits *ring.Edits, place, room uint64) (list []state.StoredMessage, ok bool) {
	bytes := restoreBytes
	var back []state.StoredMessage // newest first
	for at := edits.Down(place - 1); at > 0 && len(back) < restoreMessages; at = edits.Down(at - 1) {
		seq := edits.Shown(at)
		json, ok := e.message(seq)
		if !ok {
			return nil, false
		}
		tokens, _, _ := state.StoredFacts(json)
		if uint64(tokens) > room || len(json) > bytes {
			break
		}
		room, bytes = room-uint64(tokens), bytes-len(json)
		back = append(back, state.StoredMessage{Seq: seq, JSON: append([]byte(nil), json...)})
	}
	slices.Reverse(back)
	return back, true
}

// withGoneTokens completes a command that takes messages out of the live view: see
// state.View.AppendGoneTokens. The request does not fail if history cannot be read.
func (s *Server) withGoneTokens(w *work, cmd []byte, gone []ring.Range) []byte {
	history := past{s: s, ctx: s.acquireContext(), w: w}
	defer s.releaseContext(history.ctx)
	return w.view.AppendGoneTokens(cmd, gone, history.message)
}
