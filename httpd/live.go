package httpd

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/body"
)

// serveMessages answers GET /v1/contexts/{id}/messages: the log, the live view, or a single
// message.
func (s *Server) serveMessages(ctx *fasthttp.RequestCtx, w *work) error {
	switch view, live, seq, ok := messagesQuery(ctx); {
	case !ok:
		return store.ErrInvalidQuery.New(`parameters "view" and "seq" are mutually exclusive; send one of them, once`)
	case view && !live:
		return store.ErrInvalidQuery.New(`parameter "view" must be live; omit it for the whole log`)
	case view:
		return s.serveLive(ctx, w)
	case seq:
		return s.serveSeq(ctx, w)
	default:
		return s.serveHistory(ctx, w)
	}
}

// messagesQuery says whether a request has the parameters view, which may be live, and seq. ok is
// false if it has both, or one of them twice.
func messagesQuery(ctx *fasthttp.RequestCtx) (view, live, seq, ok bool) {
	p := paramsOf(ctx)
	value, views := p.value("view")
	live = string(value) == "live"
	_, seqs := p.value("seq")
	return views > 0, live, seqs > 0, views+seqs <= 1
}

// serveMessage answers GET /v1/contexts/{id}/messages/{message_id}.
func (s *Server) serveMessage(ctx *fasthttp.RequestCtx, w *work) error {
	id, err := messageID(ctx)
	p := paramsOf(ctx)
	all := p.flag("all")
	if err = cmp.Or(err, p.err); err != nil {
		return err
	}
	if all {
		return s.serveSameID(ctx, w, id)
	}
	f, err := w.OpenFinder()
	if err != nil {
		return err
	}
	seq, err := f.Find(id)
	f.Close()
	if err != nil {
		return err
	}
	if seq == 0 {
		return store.NoMessage(id, 0)
	}
	place, _ := w.View.Ext.Edits.Place(seq)
	isInternal := w.local || w.forwarded
	if !isInternal || !p.has(core.LastStepParameter) {
		return s.serveOne(ctx, w, store.Joined, place)
	}
	place, err = w.Reader(s.maxAnswer).Live().End(place, false)
	if err != nil {
		return err
	}
	return s.serveOne(ctx, w, store.Steps, place)
}

// serveSeq answers GET /v1/contexts/{id}/messages?seq=.
func (s *Server) serveSeq(ctx *fasthttp.RequestCtx, w *work) error {
	p := paramsOf(ctx)
	seq := uint64(p.int("seq", 1, body.MaxInteger, 0))
	if p.err != nil {
		return p.err
	}
	if err := w.Read(); err != nil {
		return err
	}
	if seq > w.View.Last {
		return store.NoMessage("", seq)
	}
	return s.serveOne(ctx, w, store.Logged, seq)
}

// serveOne responds with the message at a place.
func (s *Server) serveOne(ctx *fasthttp.RequestCtx, w *work, unit store.Unit, place uint64) error {
	_, dst, err := s.readPage(ctx, w, `{"message":`, store.Walk{Unit: unit, From: place, Limit: 1})
	if err != nil {
		return err
	}
	return respond(ctx, append(appendInt(dst, `,"version":`, w.View.Version), '}'))
}
