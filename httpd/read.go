package httpd

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/body"
)

const (
	defaultPage = 100
	maxPage     = 10_000
	// maxAnswer bounds the bytes of messages in one page. A page of large messages ends early: the client
	// sees it by next_seq, or by fewer messages than it asked for. One message is always given.
	maxAnswer = 32 << 20
	// envelope is room for what surrounds the messages of an answer: braces, names, numbers, segments.
	envelope = 512
)

// serveContext answers GET /v1/contexts/{id}.
func (s *Server) serveContext(ctx *fasthttp.RequestCtx, w *work) error {
	p := paramsOf(ctx)
	edits, stale, withIncarnation, withState := p.flag("edits"), p.flag("stale_thinking"), p.flag(incarnationParameter), p.flag("state")
	if p.err != nil {
		return p.err
	}
	read := w.ReadHead
	if withState {
		read = w.Read
	}
	if err := read(); err != nil {
		return err
	}
	edits = edits && !w.View.Ext.Edits.Empty()
	if edits || withState {
		if err := s.admit(w, w.View.DescriptionSize(withState), s.roomWait); err != nil {
			return err
		}
	}
	dst := w.View.AppendContext(beginBody(ctx, fasthttp.StatusOK))
	if !edits && !withState && !stale && !withIncarnation {
		return respond(ctx, dst)
	}
	dst = dst[:len(dst)-1]
	if edits {
		dst = w.View.AppendEdits(append(dst, `,"edits":`...))
	}
	if stale {
		dst = w.View.AppendStaleThinking(dst)
	}
	if withIncarnation {
		dst = appendIncarnation(dst, &w.View)
		if w.View.Ext.WasRestored { // like the incarnation, no copy has it
			dst = append(dst, `,"restored":true`...)
		}
	}
	if withState {
		dst = w.View.AppendState(dst)
	}
	return respond(ctx, append(dst, '}'))
}

// serveTail answers GET /v1/contexts/{id}/tail.
func (s *Server) serveTail(ctx *fasthttp.RequestCtx, w *work) error {
	p := paramsOf(ctx)
	limit := uint64(p.int("limit", 1, maxPage, defaultPage))
	offset := uint64(p.int("offset", 0, body.MaxInteger, 0))
	before := uint64(p.int("before_seq", 1, body.MaxInteger, body.MaxInteger))
	view, views := p.value("view")
	if views > 1 || views == 1 && string(view) != "live" {
		p.reject(`parameter "view" must be live; omit it for the whole log`)
	}
	if p.err != nil {
		return p.err
	}
	if err := w.Read(); err != nil {
		return err
	}
	v := &w.View
	to := min(v.Last, before-1)
	walk := store.Walk{Unit: store.Logged, From: to - min(to, offset), Backward: true, Limit: limit}
	if views == 1 {
		if err := walkLiveTail(w.Reader(s.maxAnswer), &walk, min(before, v.Last+1), offset); err != nil {
			return err
		}
	}
	_, dst, err := s.readPage(ctx, w, `{"messages":[`, walk)
	if err != nil {
		return err
	}
	return respond(ctx, v.AppendTailEnd(dst))
}

// walkLiveTail makes a walk go backward through the live view, from offset messages before the message with a seq.
func walkLiveTail(r *store.Reader, walk *store.Walk, seq, offset uint64) error {
	// An edited message has a new seq at its old place.
	place, isLive := r.Live().Edits.Place(seq)
	if !isLive {
		place = seq
	}
	walk.Unit = store.Joined
	if err := walkBefore(r, walk, place); err != nil || offset == 0 {
		return err
	}
	skipped, err := r.Skip(store.Walk{Unit: store.Joined, From: walk.From, Backward: true, Limit: offset})
	walk.From = skipped.First - 1
	return err
}

// readPage begins a response with head and the messages of a walk.
func (s *Server) readPage(ctx *fasthttp.RequestCtx, w *work, head string, walk store.Walk) (store.Page, []byte, error) {
	pageBytes := s.maxAnswer
	if text := guardIn(ctx, w, core.PageBytesParameter); text != nil {
		wanted, _ := fasthttp.ParseUint(text) // only features send it
		pageBytes = min(pageBytes, max(wanted, 1))
	}
	r := w.Reader(pageBytes)
	page, dst, err := s.beginPage(ctx, w, r, walk)
	if err == nil {
		dst, err = r.Append(append(dst, head...), &page)
	}
	return page, dst, err
}

// serveHistory answers GET /v1/contexts/{id}/messages.
func (s *Server) serveHistory(ctx *fasthttp.RequestCtx, w *work) error {
	p := paramsOf(ctx)
	fromSeq := p.int("from_seq", -body.MaxInteger, body.MaxInteger, 1)
	if fromSeq == 0 {
		p.reject(`parameter "from_seq" must be a seq from 1, or negative to count from the end`)
	}
	limit := uint64(p.int("limit", 1, maxPage, defaultPage))
	if p.err != nil {
		return p.err
	}
	if err := w.Read(); err != nil {
		return err
	}
	v, from := &w.View, uint64(fromSeq)
	if fromSeq < 0 {
		from = v.Last - min(v.Last, uint64(-fromSeq)) + 1
	}
	page, dst, err := s.readPage(ctx, w, `{"messages":[`, store.Walk{Unit: store.Logged, From: from, Limit: limit})
	if err != nil {
		return err
	}
	next := page.Last + 1
	if next > v.Last {
		next = 0
	}
	return respond(ctx, v.AppendHistoryEnd(dst, next))
}

// room makes room in dst for size bytes of messages, so that a large answer is allocated once instead of
// doubling its way up. The answers that a connection is used to find their room in dst already.
func room(dst []byte, size int) []byte { return slices.Grow(dst, size+envelope) }
