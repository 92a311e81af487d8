package httpd

import (
	"cmp"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/ring"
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
	defer f.Close()
	seq, json, err := f.Find(id)
	if err != nil {
		return err
	}
	if seq == 0 {
		return store.NoMessage(id, 0)
	}
	return s.endMessage(ctx, w, json)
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
	history := w.History()
	json, err := history.Message(seq)
	if err != nil {
		return err
	}
	return s.endMessage(ctx, w, json)
}

func (s *Server) endMessage(ctx *fasthttp.RequestCtx, w *work, json []byte) error {
	dst := append(room(beginBody(ctx, fasthttp.StatusOK), len(json)), `{"message":`...)
	dst = append(append(dst, json...), `,"version":`...)
	return s.respondLarge(ctx, w, append(strconv.AppendUint(dst, w.View.Version, 10), '}'))
}

// serveLive answers GET /v1/contexts/{id}/messages?view=live. Its cursors are places: a message
// that has replaced another stands at that one's, and a page goes on where the last ended, whatever
// was edited meanwhile.
func (s *Server) serveLive(ctx *fasthttp.RequestCtx, w *work) error {
	p := paramsOf(ctx)
	fromSeq := p.int("from_seq", -body.MaxInteger, body.MaxInteger, 0)
	before, paged := p.optional("before_seq", 1)
	if paged && fromSeq != 0 {
		p.reject(`parameters "from_seq" and "before_seq" are mutually exclusive; send one of them`)
	}
	limit := p.int("limit", 1, maxPage, defaultPage)
	format := p.format()
	steps := p.flag("steps")
	if steps && format != "" {
		p.reject(`parameters "steps" and "format" are mutually exclusive; send one of them`)
	}
	if p.err != nil {
		return p.err
	}
	if err := w.Read(); err != nil {
		return err
	}
	v := &w.View
	edits, history := v.Ext.Edits, w.History()
	page := livePage{edits: edits, first: uint64(max(fromSeq, 1)), end: v.Last, limit: uint64(limit), maxBytes: s.maxAnswer}
	switch {
	case paged:
		page.end = min(page.end, before-1)
		page.back = page.limit
	case fromSeq < 0:
		page.back = uint64(-fromSeq)
	}
	if page.back > 0 {
		page.first = edits.Back(page.end, page.back)
	}
	page.first = edits.Up(page.first)

	dst := append(beginBody(ctx, fasthttp.StatusOK), `{"view":"live",`...)
	var next uint64
	var err error
	for began := len(dst); ; {
		switch {
		case steps:
			dst, next, err = page.appendStored(dst[:began], &history)
		case format == "":
			dst, next, err = page.appendJoined(dst[:began], &history)
		default:
			dst, next, err = page.appendConverted(dst[:began], history.Live(), format)
		}
		if err != nil || !paged || edits.Up(next) > page.end {
			break
		}
		// The page must reach its cursor, so it drops its oldest messages.
		page.first, page.back = edits.Up(next), 0
	}
	if err != nil {
		return history.Explain(err)
	}
	cursor := func(name string, place uint64, more bool) {
		if dst = append(dst, name...); more {
			dst = strconv.AppendUint(dst, place, 10)
		} else {
			dst = append(dst, "null"...)
		}
	}
	dst = strconv.AppendUint(append(dst, `,"version":`...), v.Version, 10)
	cursor(`,"next_seq":`, next, edits.Up(next) <= v.Last)
	cursor(`,"prev_seq":`, page.first, edits.Down(min(page.first, v.Last+1)-1) > 0)
	return s.respondLarge(ctx, w, append(dst, '}'))
}

// livePage is a page of the live view: the places from first to end, up to its limits.
type livePage struct {
	edits      *ring.Edits
	first, end uint64
	back       uint64 // first is so many messages before the end; 0: the request has named it
	limit      uint64
	maxBytes   int
}

// appendStored appends the field "messages", and returns the place at which the next page begins.
func (p *livePage) appendStored(dst []byte, history *store.History) (_ []byte, place uint64, err error) {
	dst = append(dst, `"messages":[`...)
	began, place := len(dst), p.first
	for left := p.limit; left > 0 && place <= p.end; {
		from, to := p.edits.Run(place, p.end)
		to = min(to, from+left-1)
		size := p.maxBytes - (len(dst) - began)
		if len(dst) > began {
			if size <= 0 {
				break
			}
			dst = append(dst, ',')
		}
		page, next, err := history.AppendRange(dst, from, to, size)
		if err != nil {
			return nil, 0, err
		}
		dst = page
		left -= next - from
		place += next - from
		if next <= to {
			break
		}
		place = p.edits.Up(place)
	}
	return append(dst, ']'), place, nil
}
