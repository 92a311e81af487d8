package httpd

import (
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
	"github.com/fastpaca/context-store/window"
)

// Requests that replace, remove or rewrite messages take these steps:
//
// 	1. parse the body                                       the handlers in edit_routes.go
// 	2. find the messages that it names, in the context as   package edit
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
	plan *edit.Plan // of the last attempt
}

// editHeader returns the header of an edit. key is the idempotency key, nil for none, and text the
// body.
func editHeader(w *work, b *body.Edit, key, text []byte) state.AppendHeader {
	h := state.AppendHeader{ID: w.id, HasIfVersion: b.HasIfVersion, IfVersion: b.IfVersion}
	if key != nil {
		h.HasKey, h.Key, h.BodyHash = true, hash16(key), hash16(text)
	}
	return h
}

// edit carries out the edit that fill plans. The result is nil where the request was answered, or
// goes to another node.
func (s *Server) edit(ctx *fasthttp.RequestCtx, w *work, h state.AppendHeader, fill func(*edit.Plan) error) (e *editing, r *shard.Request) {
	f, ok := s.openFinder(ctx, w)
	if !ok {
		return nil, nil
	}
	defer f.close()
	e = &editing{finder: f}
	r = shard.AcquireRequest()
	for try := range editTries {
		e.plan = edit.NewPlan(&f.Finder, &w.parser)
		e.plan.Header = h
		if !f.planned(fill(e.plan)) {
			break
		}
		if version := w.view.Version; e.plan.None && !h.HasKey {
			if h.HasIfVersion && h.IfVersion != version {
				writeConflict(ctx, "version", h.IfVersion, version)
				break
			}
			r.Result.Version = version
			return e, r
		}
		r.Cmd, r.For = s.appendEdit(r.Cmd[:0], w, e.plan), w.view.Context()
		s.submit(w, r)
		switch res := &r.Result; {
		case res.Code == state.CodeConflict && res.Conflict == state.ConflictEdited && e.plan.None:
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

// appendEdit appends the command of a plan.
func (s *Server) appendEdit(dst []byte, w *work, plan *edit.Plan) []byte {
	cmd, gone := plan.AppendCommand(dst)
	return s.withGoneTokens(w, cmd, gone)
}

// countEdit counts and logs the messages that an edit has written.
func (s *Server) countEdit(e *editing, res *state.Result) {
	p := &e.w.parser
	for _, i := range e.plan.Written {
		tokens, counted := p.Tokens(i)
		s.metrics.appended(e.w.tally, p.Role(i), tokens, counted)
	}
	s.log.appended(e.w.id, res.FirstSeq, res.Count, res.Version)
}

// withGoneTokens completes a command that takes messages out of the live view: see
// state.View.AppendGoneTokens. The request does not fail if history cannot be read.
func (s *Server) withGoneTokens(w *work, cmd []byte, gone []ring.Range) []byte {
	history := past{s: s, ctx: s.acquireContext(), w: w}
	defer s.releaseContext(history.ctx)
	return window.AppendGoneTokens(cmd, &w.view, gone, history.message)
}
