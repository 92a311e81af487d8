package httpd

import (
	"bytes"
	"errors"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store"
)

// The functions here serve the reads that only the scope view allows. Such a request keeps only the
// parameters of operation.viewQuery, and untrusted.Visible judges each stored message. That happens
// on the node that accepted the connection, so a leader of any version can serve the read. Items,
// search results and stream events are judged where they are made. confine has already hidden deleted
// contexts.

// viewing reports whether only the scope view allows a core operation. The calls that a feature
// makes are checked one by one.
func (w *work) viewing() bool {
	return w.untrusted() && w.operation.scopes&access.View != 0 && w.operation.feature == nil
}

// narrowQuery removes the parameters that the scope view may not use.
func narrowQuery(ctx *fasthttp.RequestCtx, op *operation) {
	for _, name := range op.query {
		if !slices.Contains(op.viewQuery, name) {
			cutQuery(ctx, name)
		}
	}
}

// viewMessages serves the live view in place of the log.
func (s *Server) viewMessages(ctx *fasthttp.RequestCtx, w *work) error {
	view, _, seq, _ := messagesQuery(ctx)
	if seq {
		return s.viewMessage(ctx, w)
	}
	if !view {
		setQuery(ctx, "view", "live")
	}
	err := s.serve(ctx, w, w.operation)
	if err == nil {
		filterPage(ctx, untrusted.Visible)
	}
	return err
}

// viewTail serves those messages of a page of the log that are visible.
func (s *Server) viewTail(ctx *fasthttp.RequestCtx, w *work) error {
	visible, err := s.serveForView(ctx, w)
	if err == nil {
		filterPage(ctx, visible)
	}
	return err
}

// filterPage leaves only the visible messages in a response.
func filterPage(ctx *fasthttp.RequestCtx, visible func(message []byte) bool) {
	page := ctx.Response.Body()
	ctx.Response.SetBodyRaw(untrusted.Filter(make([]byte, 0, len(page)), page, "messages", visible))
}

// viewMessage serves one message, by its id or seq.
func (s *Server) viewMessage(ctx *fasthttp.RequestCtx, w *work) error {
	if hasFlag(ctx, "all") {
		return errForbidden.New("all=true shows replaced messages, and needs the scope read" + whereScopesAre)
	}
	visible, err := s.serveForView(ctx, w)
	if err != nil {
		return hideMissing(err)
	}
	found := ctx.Response.Body()
	if !visible(jsonscan.Lookup(found, "message")) {
		return errHiddenMessage
	}
	ctx.Response.SetBodyRaw(bytes.Clone(untrusted.WithoutRecord(found)))
	return nil
}

var errHiddenMessage = store.ErrMessageNotFound.New("the live view has no such message; GET .../messages?view=live lists the current messages")

// hideMissing gives a missing message the same error as a hidden one.
func hideMissing(err error) error {
	if errors.Is(err, store.ErrMessageNotFound) {
		return errHiddenMessage
	}
	return err
}

// serveForView serves the request. Then it returns a function that reports whether a message of the
// log is visible now.
func (s *Server) serveForView(ctx *fasthttp.RequestCtx, w *work) (visible func(message []byte) bool, err error) {
	if err := s.serve(ctx, w, w.operation); err != nil {
		return nil, err
	}
	now, err := s.describe(w.ID, core.WithEdits)
	if err != nil {
		return nil, err
	}
	return func(m []byte) bool {
		seq := untrusted.Seq(m) // the messages of a summary have none
		_, live := now.Edits.Place(seq)
		return seq > 0 && live && untrusted.Visible(m)
	}, nil
}

// viewItem serves one item of a conversation.
func (s *Server) viewItem(ctx *fasthttp.RequestCtx, w *work) error {
	return hideMissing(s.serve(ctx, w, visibleItemOperation))
}

// viewItems serves a page of items. Only the leader has the stored messages.
func (s *Server) viewItems(ctx *fasthttp.RequestCtx, w *work) error {
	return s.serve(ctx, w, visibleItemsOperation)
}
