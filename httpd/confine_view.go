package httpd

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/valyala/fasthttp"
)

// The functions here serve the reads that only the scope view allows. Such a request keeps only the
// parameters of operation.viewQuery, and untrusted.Visible judges each stored message. That happens
// on the node that accepted the connection, so a leader of any version can serve the read. Items,
// search results and stream events are judged where they are made. reach has already hidden deleted
// contexts.

// viewing reports whether only the scope view allows a core operation. The calls that a feature
// makes are checked one by one.
func (w *work) viewing() bool {
	return w.untrusted() && w.op.scopes&access.View != 0 && w.op.feature == nil
}

// narrowQuery removes the parameters that the scope view may not use.
func narrowQuery(ctx *fasthttp.RequestCtx, op *operation) {
	for _, name := range op.query {
		if !slices.Contains(op.viewQuery, name) {
			cutQuery(ctx, name)
		}
	}
}

// succeeded runs the operation, and returns the body of a 200. The caller may replace the response.
func (s *Server) succeeded(ctx *fasthttp.RequestCtx, w *work) (body []byte, ok bool) {
	s.place(ctx, w)
	return ctx.Response.Body(), ctx.Response.StatusCode() == fasthttp.StatusOK
}

// viewMessages serves the live view in place of the log.
func (s *Server) viewMessages(ctx *fasthttp.RequestCtx, w *work) {
	view, _, seq, _ := messagesQuery(ctx)
	if seq {
		s.viewMessage(ctx, w)
		return
	}
	if !view {
		setQuery(ctx, "view", "live")
	}
	if page, ok := s.succeeded(ctx, w); ok {
		ctx.Response.SetBodyRaw(untrusted.Filter(nil, page, "messages", untrusted.Visible))
	}
}

// viewTail serves those messages of a page of the log that are visible.
func (s *Server) viewTail(ctx *fasthttp.RequestCtx, w *work) {
	if page, ok := s.succeeded(ctx, w); ok {
		if visible := s.visibility(ctx, w); visible != nil {
			ctx.Response.SetBodyRaw(untrusted.Filter(nil, page, "messages", visible))
		}
	}
}

// viewMessage serves one message, by its id or seq.
func (s *Server) viewMessage(ctx *fasthttp.RequestCtx, w *work) {
	_, query := target(ctx)
	if all, _ := flagIn(query, "all"); all {
		writeError(ctx, errForbidden, "all=true shows replaced messages, and needs the scope read")
		return
	}
	found, ok := s.succeeded(ctx, w)
	if ok {
		visible := s.visibility(ctx, w)
		if visible == nil {
			return
		}
		if visible(jsonscan.Lookup(found, "message")) {
			ctx.Response.SetBodyRaw(bytes.Clone(untrusted.WithoutRecord(found)))
			return
		}
	}
	// A hidden message and a missing one get the same error.
	if ok || errorCode(found) == errMessageNotFound.code {
		writeHiddenMessage(ctx)
	}
}

func writeHiddenMessage(ctx *fasthttp.RequestCtx) {
	writeError(ctx, errMessageNotFound, "the live view has no such message; GET .../messages?view=live lists the current messages")
}

// visibility returns a function that reports whether a message of the log is visible now. If it
// returns nil, it has replaced the response with an error.
func (s *Server) visibility(ctx *fasthttp.RequestCtx, w *work) func(message []byte) bool {
	now, err := s.describe(w.id, true)
	if err != nil {
		s.writeClientError(ctx, w, err)
		return nil
	}
	return func(m []byte) bool {
		seq := untrusted.Seq(m) // the messages of a summary have none
		_, live := now.edits.Place(seq)
		return seq > 0 && live && untrusted.Visible(m)
	}
}

// viewItem serves one item of a conversation.
func (s *Server) viewItem(ctx *fasthttp.RequestCtx, w *work) {
	toVisibleItems(ctx)
	s.serve(ctx, w, (*Server).serveVisibleItem)
	// A hidden message and a missing one get the same error.
	if ctx.Response.StatusCode() == errMessageNotFound.status && errorCode(ctx.Response.Body()) == errMessageNotFound.code {
		writeHiddenMessage(ctx)
	}
}

// viewItems serves a page of items.
func (s *Server) viewItems(ctx *fasthttp.RequestCtx, w *work) {
	toVisibleItems(ctx)
	s.serve(ctx, w, (*Server).serveVisibleItems)
}

// toVisibleItems points a request for items at routeVisibleItems. Only the leader has the stored
// messages, and an older one must reject the request instead of ignoring a parameter.
func toVisibleItems(ctx *fasthttp.RequestCtx) {
	path, query := target(ctx)
	idStart := len(routeConversations + "/")
	idEnd := idStart + bytes.IndexByte(path[idStart:], '/')
	ctx.Request.SetRequestURIBytes(slices.Concat(path[:idEnd], []byte(visiblePath), path[idEnd:], []byte("?"), query))
}
