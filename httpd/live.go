package httpd

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store/body"
)

// serveMessages answers GET /v1/contexts/{id}/messages: the log, the live view, or a single
// message.
func (s *Server) serveMessages(ctx *fasthttp.RequestCtx, w *work) {
	switch view, live, seq, ok := messagesQuery(ctx); {
	case !ok:
		writeError(ctx, errInvalidQuery, `parameters "view" and "seq" are mutually exclusive; send one of them, once`)
	case view && !live:
		writeError(ctx, errInvalidQuery, `parameter "view" must be live; omit it for the whole log`)
	case view:
		s.serveLive(ctx, w)
	case seq:
		s.serveSeq(ctx, w)
	default:
		s.serveHistory(ctx, w)
	}
}

// messagesQuery says whether a request has the parameters view, which may be live, and seq. ok is
// false if it has both, or one of them twice.
func messagesQuery(ctx *fasthttp.RequestCtx) (view, live, seq, ok bool) {
	_, query := target(ctx)
	if len(query) == 0 {
		return false, false, false, true
	}
	var buf [64]byte
	value, views := parameter(&buf, query, "view")
	live = string(value) == "live"
	_, seqs := parameter(&buf, query, "seq")
	return views > 0, live, seqs > 0, views+seqs <= 1
}

// serveMessage answers GET /v1/contexts/{id}/messages/{message_id}.
func (s *Server) serveMessage(ctx *fasthttp.RequestCtx, w *work) {
	id, ok := messageID(ctx)
	if !ok {
		return
	}
	switch all, ok := queryFlag(ctx, "all"); {
	case !ok:
		return
	case all:
		s.serveSameID(ctx, w, string(id))
		return
	}
	f, ok := s.openFinder(ctx, w)
	if !ok {
		return
	}
	defer f.close()
	switch seq, json, ok := f.find(string(id)); {
	case !ok:
	case seq == 0:
		writeNoMessage(ctx, string(id), 0)
	default:
		s.endMessage(ctx, w, json)
	}
}

// serveSeq answers GET /v1/contexts/{id}/messages?seq=.
func (s *Server) serveSeq(ctx *fasthttp.RequestCtx, w *work) {
	n, ok := queryInt(ctx, "seq", 1, body.MaxInteger, 0)
	if !ok || !s.read(ctx, w) {
		return
	}
	seq := uint64(n)
	if seq > w.view.Last {
		writeNoMessage(ctx, "", seq)
		return
	}
	p := past{s: s, ctx: ctx, w: w}
	if json, ok := p.message(seq); ok {
		s.endMessage(ctx, w, json)
	}
}

func (s *Server) endMessage(ctx *fasthttp.RequestCtx, w *work, json []byte) {
	dst := append(room(beginBody(ctx, fasthttp.StatusOK), len(json)), `{"message":`...)
	dst = append(append(dst, json...), `,"version":`...)
	s.endLarge(ctx, w, append(strconv.AppendUint(dst, w.view.Version, 10), '}'))
}

// serveLive answers GET /v1/contexts/{id}/messages?view=live. Its cursors are places: a message
// that has replaced another stands at that one's, and a page goes on where the last ended, whatever
// was edited meanwhile.
func (s *Server) serveLive(ctx *fasthttp.RequestCtx, w *work) {
	fromSeq, ok := queryInt(ctx, "from_seq", -body.MaxInteger, body.MaxInteger, 0)
	if !ok {
		return
	}
	before, paged, ok := queryOptional(ctx, "before_seq", 1, body.MaxInteger)
	if !ok {
		return
	}
	if paged && fromSeq != 0 {
		writeError(ctx, errInvalidQuery, `parameters "from_seq" and "before_seq" are mutually exclusive; send one of them`)
		return
	}
	limit, ok := queryInt(ctx, "limit", 1, maxPage, defaultPage)
	if !ok || !s.read(ctx, w) {
		return
	}
	v := &w.view
	edits, first, end := v.Ext.Edits, uint64(max(fromSeq, 1)), v.Last
	switch {
	case paged:
		end = min(end, uint64(before)-1)
		first = edits.Back(end, uint64(limit))
	case fromSeq < 0:
		first = edits.Back(end, uint64(-fromSeq))
	}
	first = edits.Up(first)

	p := past{s: s, ctx: ctx, w: w}
	dst := append(beginBody(ctx, fasthttp.StatusOK), `{"view":"live","messages":[`...)
	began, place := len(dst), first
	for left := uint64(limit); left > 0 && place <= end; {
		from, to := edits.Run(place, end)
		to = min(to, from+left-1)
		size := s.maxAnswer - (len(dst) - began)
		if len(dst) > began {
			if size <= 0 {
				break
			}
			dst = append(dst, ',')
		}
		var next uint64
		if dst, next, ok = p.appendRange(dst, from, to, size); !ok {
			return
		}
		left -= next - from
		place += next - from
		if next <= to {
			break
		}
		place = edits.Up(place)
	}
	cursor := func(name string, place uint64, more bool) {
		if dst = append(dst, name...); more {
			dst = strconv.AppendUint(dst, place, 10)
		} else {
			dst = append(dst, "null"...)
		}
	}
	dst = strconv.AppendUint(append(dst, `],"version":`...), v.Version, 10)
	cursor(`,"next_seq":`, place, edits.Up(place) <= v.Last)
	cursor(`,"prev_seq":`, first, edits.Down(min(first, v.Last+1)-1) > 0)
	s.endLarge(ctx, w, append(dst, '}'))
}
