package httpd

import (
	"github.com/fastpaca/context-store/ring"
	"github.com/valyala/fasthttp"
)

// selectWindow fills w.window from w.view. Messages that return to the window after they have left
// memory are read from history. If that fails it writes the error and returns false.
func (s *Server) selectWindow(ctx *fasthttp.RequestCtx, w *work, ceiling uint64) bool {
	history := past{s: s, ctx: ctx, w: w}
	return w.view.WindowFrom(history.message, ceiling, &w.window)
}

// withGoneTokens completes a command that takes messages out of the live view: see
// state.View.AppendGoneTokens. The request does not fail if history cannot be read.
func (s *Server) withGoneTokens(w *work, cmd []byte, gone []ring.Range) []byte {
	history := past{s: s, ctx: s.acquireContext(), w: w}
	defer s.releaseContext(history.ctx)
	return w.view.AppendGoneTokens(cmd, gone, history.message)
}
