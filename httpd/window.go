package httpd

import (
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/window"
)

// windowParameters are the query parameters that describe a window, in a read and in an append.
var windowParameters = []string{
	"budget_tokens", "scope", "format", "cache", "thinking", "explain", "since",
	"recall_tokens", "recall_query", "recall_scope", "blocks",
}

// windowQuery is the window that a request describes.
type windowQuery struct {
	request window.Request
	recall  *recall // nil: none
}

// queryWindow reads the parameters of a window. On a bad value it writes the error and returns
// false.
func queryWindow(ctx *fasthttp.RequestCtx) (q windowQuery, ok bool) {
	budget, limited, ok := queryOptional(ctx, "budget_tokens", 1, body.MaxInteger)
	if !ok {
		return q, false
	}
	whole, ok := queryScope(ctx, limited)
	if !ok {
		return q, false
	}
	explain, ok := queryFlag(ctx, "explain")
	if !ok {
		return q, false
	}
	recall, ok := queryRecall(ctx, whole)
	if !ok {
		return q, false
	}
	rendering, ok := queryRendering(ctx)
	rendering.Explain = explain
	return windowQuery{window.Request{Budget: uint64(budget), Whole: whole, Render: rendering}, recall}, ok
}

// serveWindow answers GET /v1/contexts/{id}/context.
func (s *Server) serveWindow(ctx *fasthttp.RequestCtx, w *work) {
	q, ok := queryWindow(ctx)
	if !ok {
		return
	}
	guard, guarded, ok := queryOptional(ctx, "if_version", 0, body.MaxInteger)
	if !ok || !s.read(ctx, w) {
		return
	}
	if guarded && uint64(guard) != w.view.Version {
		writeConflict(ctx, "version", uint64(guard), w.view.Version)
		return
	}
	s.writeWindow(ctx, w, &q, enclosure{})
}

// enclosure is the text around a window in a response.
type enclosure struct{ before, after []byte }

// writeWindow responds with 200 and the window of w.view, or with an error, or sets w.notLeader.
func (s *Server) writeWindow(ctx *fasthttp.RequestCtx, w *work, q *windowQuery, around enclosure) {
	if q.recall != nil {
		s.serveRecall(ctx, w, q.recall, &q.request)
		if !w.notLeader && ctx.Response.StatusCode() == fasthttp.StatusOK {
			trimResponse(ctx)
			encloseResponse(ctx, around)
		}
		return
	}
	if !s.buildWindow(ctx, w, &q.request) {
		return
	}
	buf := windowBodies.Get().(*[]byte)
	dst := append((*buf)[:0], around.before...)
	delta := queryDelta(ctx)
	if delta != nil {
		dst = beginChanges(dst, &w.window, delta)
	} else {
		if live := w.view.Last + 1 - w.view.LiveFrom; q.request.Budget == 0 && live <= maxMeasured {
			// The size of the window if nothing has to be left out of it.
			dst = room(dst, min(w.view.MessagesLen(w.view.LiveFrom, w.view.Last), maxRoom))
		}
		dst = beginWindow(dst, &w.window)
	}
	if q.request.Render.Explain {
		dst = w.window.AppendLeftOut(dst)
	}
	if delta != nil {
		dst = delta.AppendFields(dst)
		delta.Release()
	}
	dst = append(dst, '}')
	*buf = append(dst, around.after...)
	s.endWindow(ctx, w, buf)
}

// encloseResponse puts text around the body of the response.
func encloseResponse(ctx *fasthttp.RequestCtx, around enclosure) {
	if len(around.before) > 0 {
		ctx.Response.SetBodyRaw(slices.Concat(around.before, ctx.Response.Body(), around.after))
	}
}

// buildWindow fills w.window from w.view. If it returns false the error is written.
func (s *Server) buildWindow(ctx *fasthttp.RequestCtx, w *work, r *window.Request) bool {
	r.Count = s.partCounter(w.view.Ext.Config)
	switch err := w.window.Build(&w.view, s.history(ctx, w), r).(type) {
	case nil:
		s.warnOfDefaultBudget(w, r)
		s.warnOfSlidingWindow(w)
		return true
	case *window.BudgetError:
		dst := beginError(ctx, errBudgetTooSmall, err.Error())
		dst = append(dst, `,"needed_tokens":`...)
		dst = strconv.AppendUint(dst, err.Needed, 10)
		endBody(ctx, append(dst, '}'))
	case *window.OverheadError:
		writeError(ctx, errBudgetTooSmall, err.Error())
	}
	return false // for window.ErrHistory, history has written the error
}

// beginWindow appends the fields that every window has, and leaves the object open.
func beginWindow(dst []byte, w *window.Window) []byte {
	dst = openWindow(dst, w)
	dst = w.AppendMessages(dst)
	return w.AppendFacts(dst)
}

// openWindow appends a window up to its messages.
func openWindow(dst []byte, w *window.Window) []byte {
	dst = append(dst, `{"version":`...)
	dst = strconv.AppendUint(dst, w.Version(), 10)
	return append(dst, ',')
}

// queryScope reads the parameter scope. On a bad value it answers the error and returns false.
func queryScope(ctx *fasthttp.RequestCtx, limited bool) (whole, ok bool) {
	var buf [64]byte
	_, query := target(ctx)
	value, n := parameter(&buf, query, "scope")
	switch {
	case n == 0:
		return false, true
	case n > 1 || string(value) != "all":
		writeError(ctx, errInvalidQuery, `parameter "scope" must be all, given once; omit it for the part that fits the budget`)
		return false, false
	case limited:
		writeError(ctx, errInvalidQuery, `parameters "scope" and "budget_tokens" are mutually exclusive; send one of them`)
		return false, false
	}
	return true, true
}
