package httpd

import "github.com/valyala/fasthttp"

// An upsert with window=true also returns the window, in the same fields as an append. The node
// that accepted the connection does both steps, and the leader ignores the parameter. The read is a
// separate one, because an upsert that changes nothing has no commit that confirms the leader.

var acceptWindowUpsert operation

func init() {
	acceptWindowUpsert = operation{method: "POST", route: routeUpsert, serve: (*Server).serveWindowUpsert}
}

func (s *Server) precheckUpsert(ctx *fasthttp.RequestCtx, w *work) bool {
	return s.precheckWrite(ctx, w, &acceptWindowUpsert)
}

// serveWindowUpsert serves an upsert with a window on the node that accepted the connection.
func (s *Server) serveWindowUpsert(ctx *fasthttp.RequestCtx, w *work) {
	defer func() { w.op = upsertOperation }() // for the audit log and X-Fastpaca-Ignored

	w.op = upsertOperation
	s.place(ctx, w)
	if ctx.Response.StatusCode() != fasthttp.StatusOK {
		return
	}

	w.op = windowOperation
	read := s.acquireContext()
	defer s.releaseContext(read)
	_, query := target(ctx)
	withBlocks, _ := flagIn(query, "blocks")
	s.readSeparately(ctx, read, w, withBlocks)

	response := ctx.Response.Body()
	upserted, _ := cutWindowField(response)
	field := joinWindow(ctx, enclosureOf(w, upserted, response), &read.Response)
	ctx.Response.SetStatusCode(fasthttp.StatusOK)
	s.auditWindow(ctx, w, field)
}
