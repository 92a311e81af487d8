package httpd

import (
	"strconv"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/window"
	"github.com/valyala/fasthttp"
)

// serveWindow answers GET /v1/contexts/{id}/context.
func (s *Server) serveWindow(ctx *fasthttp.RequestCtx, w *work) {
	budget, limited, ok := queryOptional(ctx, "budget_tokens", 1, body.MaxInteger)
	if !ok {
		return
	}
	guard, guarded, ok := queryOptional(ctx, "if_version", 0, body.MaxInteger)
	if !ok {
		return
	}
	whole, ok := queryScope(ctx, limited)
	if !ok {
		return
	}
	explain, ok := queryFlag(ctx, "explain")
	if !ok {
		return
	}
	recall, ok := queryRecall(ctx, whole)
	if !ok {
		return
	}
	rendering, ok := queryRendering(ctx)
	if !ok || !s.read(ctx, w) {
		return
	}
	if guarded && uint64(guard) != w.view.Version {
		writeConflict(ctx, "version", uint64(guard), w.view.Version)
		return
	}
	rendering.Explain = explain
	request := window.Request{Budget: uint64(budget), Whole: whole, Render: rendering}
	if recall != nil {
		s.serveRecall(ctx, w, recall, &request)
		return
	}
	if !s.buildWindow(ctx, w, &request) {
		return
	}
	buf := windowBodies.Get().(*[]byte)
	dst := (*buf)[:0]
	if live := w.view.Last + 1 - w.view.LiveFrom; budget == 0 && live <= maxMeasured {
		// The size of the window if nothing has to be left out of it.
		dst = room(dst, min(w.view.MessagesLen(w.view.LiveFrom, w.view.Last), maxRoom))
	}
	dst = beginWindow(dst, &w.window)
	if explain {
		dst = w.window.AppendLeftOut(dst)
	}
	*buf = append(dst, '}')
	s.endWindow(ctx, w, buf)
}

// buildWindow fills w.window from w.view. If it returns false the error is written.
func (s *Server) buildWindow(ctx *fasthttp.RequestCtx, w *work, r *window.Request) bool {
	r.Count = s.partCounter(w.view.Ext.Config)
	switch err := w.window.Build(&w.view, s.history(ctx, w), r).(type) {
	case nil:
		s.warnOfDefaultBudget(w, r)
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
	dst = append(dst, `{"version":`...)
	dst = strconv.AppendUint(dst, w.Version(), 10)
	dst = append(dst, ',')
	dst = w.AppendMessages(dst)
	return w.AppendFacts(dst)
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
