package httpd

import (
	"bytes"

	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/internal/feature/conversations/items"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/valyala/fasthttp"
)

// The functions here are the values of operation.view. Each serves a read that only the scope view
// allows: it narrows the request, runs the operation, and filters the response. This happens on the
// node that accepted the connection, so a leader of any version can serve the read. reach has
// already hidden deleted contexts; streams are filtered in package stream.

// maxHiddenPages bounds the consecutive pages of system messages that a list of items skips.
const maxHiddenPages = 100

// succeeded runs the operation, and returns the body of a 200. The caller may replace the response.
func (s *Server) succeeded(ctx *fasthttp.RequestCtx, w *work) (body []byte, ok bool) {
	s.place(ctx, w)
	return ctx.Response.Body(), ctx.Response.StatusCode() == fasthttp.StatusOK
}

// viewContext serves a context without the list of its removed messages.
func (s *Server) viewContext(ctx *fasthttp.RequestCtx, w *work) {
	cutQuery(ctx, "edits")
	s.place(ctx, w)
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
		ctx.Response.SetBodyRaw(untrusted.Filter(nil, page, "messages", func(m []byte) bool { return !untrusted.IsSystem(m) }))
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
		if visible == nil || visible(jsonscan.Lookup(found, "message")) {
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
		return seq > 0 && live && !untrusted.IsSystem(m)
	}
}

// viewItem serves one item of a conversation.
func (s *Server) viewItem(ctx *fasthttp.RequestCtx, w *work) {
	if item, ok := s.succeeded(ctx, w); ok && untrusted.IsSystem(item) {
		writeHiddenMessage(ctx)
	}
}

// viewItems serves a page of items. OpenAI's packages stop at an empty page, so a page of system
// messages alone is skipped.
func (s *Server) viewItems(ctx *fasthttp.RequestCtx, w *work) {
	for skipped := 0; ; skipped++ {
		page, ok := s.succeeded(ctx, w)
		if !ok {
			return
		}
		var visible [][]byte
		for all := jsonscan.Array(jsonscan.Lookup(page, "data"), 0); all.Next(); {
			if item := all.Value(); !untrusted.IsSystem(item) {
				visible = append(visible, item)
			}
		}
		text := func(object []byte, name string) string {
			return string(jsonscan.Text(nil, jsonscan.Lookup(object, name)))
		}
		more := string(jsonscan.Lookup(page, "has_more")) == "true"
		if len(visible) == 0 && more && skipped < maxHiddenPages {
			setQuery(ctx, "after", text(page, "last_id"))
			continue
		}
		first, last := "", ""
		if len(visible) > 0 {
			first, last = text(visible[0], "id"), text(visible[len(visible)-1], "id")
		}
		dst := append([]byte(`{"object":"list","data":[`), bytes.Join(visible, []byte{','})...)
		ctx.Response.SetBodyRaw(items.EndList(dst, first, last, more))
		return
	}
}
