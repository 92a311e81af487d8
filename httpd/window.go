package httpd

import (
	"strconv"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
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
	ceiling, window := uint64(budget), &w.window
	if rendering.Explain = explain; recall != nil {
		s.serveRecall(ctx, w, recall, ceiling, rendering)
		return
	}
	if whole {
		ceiling = state.Whole
	}
	window.IgnoreThinking = rendering.KeepThinking || !message.CarriesThinking(rendering.Format)
	if !s.selectWindow(ctx, w, ceiling) {
		return
	}
	if limited && window.Needed > 0 {
		writeBudgetTooSmall(ctx, uint64(budget), window.Needed)
		return
	}
	buf := windowBodies.Get().(*[]byte)
	dst := (*buf)[:0]
	if live := w.view.Last + 1 - w.view.LiveFrom; budget == 0 && live <= maxMeasured {
		// The size of the window if nothing has to be left out of it.
		dst = room(dst, min(w.view.MessagesLen(w.view.LiveFrom, w.view.Last), maxRoom))
	}
	if rendering.Format == "" && !explain {
		*buf = window.Append(dst)
		s.endWindow(ctx, w, buf)
		return
	}
	dst = append(dst, `{"version":`...)
	dst = append(strconv.AppendUint(dst, window.Version, 10), ',')
	if rendering.Format != "" {
		dst = appendRendered(dst, w, rendering)
	} else {
		dst = append(window.AppendMessages(append(dst, `"messages":[`...)), ']')
	}
	if dst = window.AppendFacts(dst); explain {
		dst = w.view.AppendLeftOut(dst, window)
	}
	*buf = append(dst, '}')
	s.endWindow(ctx, w, buf)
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

// writeBudgetTooSmall is the 422 of a read whose ceiling does not hold the least that a window can
// be.
func writeBudgetTooSmall(ctx *fasthttp.RequestCtx, budget, needed uint64) {
	dst := beginError(ctx, errBudgetTooSmall, "the latest user message and tool step have "+strconv.FormatUint(needed, 10)+
		" tokens and do not fit into budget_tokens="+strconv.FormatUint(budget, 10)+"; request at least that many")
	dst = append(dst, `,"needed_tokens":`...)
	endBody(ctx, append(strconv.AppendUint(dst, needed, 10), '}'))
}
