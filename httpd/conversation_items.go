package httpd

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature/conversations/items"
	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
)

// The reads of items in OpenAI's Conversations API. They need the index of message ids, so they are
// core operations; package conversations has the rest of that API.

const (
	// maxItemPage is more than OpenAI's 100: its packages request as many as an application
	// asks for, and go on where a page is shorter.
	maxItemPage  = 1000
	defaultItems = 20
	// maxHiddenItems bounds the messages that one page for the scope view skips.
	maxHiddenItems = 10_000

	// routeVisibleItems is an internal route: the items that the scope view may show.
	routeVisibleItems = routeConversations + "/{id}" + visiblePath + "/items"
	visiblePath       = "/visible"
)

// there reports whether the conversation in w.view exists, and writes the error if it is deleted.
func there(ctx *fasthttp.RequestCtx, w *work) bool {
	if w.view.Ext.Tombstoned {
		writeOutcome(ctx, state.CodeNotFound)
	}
	return !w.view.Ext.Tombstoned
}

// serveItems answers GET /v1/conversations/{id}/items.
func (s *Server) serveItems(ctx *fasthttp.RequestCtx, w *work) { s.listItems(ctx, w, anyMessage) }

func (s *Server) serveVisibleItems(ctx *fasthttp.RequestCtx, w *work) {
	s.listItems(ctx, w, untrusted.Visible)
}

func anyMessage([]byte) bool { return true }

// listItems writes a page of the messages that shows accepts. The others do not count towards the
// limit, because OpenAI's packages stop at an empty page.
func (s *Server) listItems(ctx *fasthttp.RequestCtx, w *work, shows func(stored []byte) bool) {
	limit, ok := queryInt(ctx, "limit", 1, body.MaxInteger, defaultItems)
	if !ok {
		return
	}
	limit = min(limit, maxItemPage)
	query := ctx.QueryArgs()
	order, after := string(query.Peek("order")), string(query.Peek("after"))
	if order != "" && order != "asc" && order != "desc" {
		writeError(ctx, errInvalidQuery, `parameter "order" must be asc or desc`)
		return
	}
	from := uint64(0)
	if after != "" {
		f, ok := s.openItems(ctx, w)
		if !ok {
			return
		}
		from, ok = f.placeOf(after)
		if f.close(); !ok {
			return
		}
	} else if !s.read(ctx, w) || !there(ctx, w) {
		return
	}
	v, edits := &w.view, w.view.Ext.Edits
	if after == "" && order != "asc" {
		from = v.Last + 1
	}
	next := func(place uint64) uint64 { // the place of the item behind this one, 0 if there is none
		if order != "asc" {
			return edits.Down(place - 1)
		}
		if place = edits.Up(place + 1); place > v.Last {
			return 0
		}
		return place
	}
	p := past{s: s, ctx: ctx, w: w}
	dst := append(beginBody(ctx, fasthttp.StatusOK), `{"object":"list","data":[`...)
	first, last, place := "", "", next(from)
	skipped := uint64(0) // the seq of the last hidden message
	for n, hidden := int64(0), 0; place > 0 && n < limit && len(dst) < s.maxAnswer; place = next(place) {
		if hidden == maxHiddenItems {
			// The next page starts after the skipped messages.
			last = items.IDOfSeq(skipped)
			first = cmp.Or(first, last)
			break
		}
		seq := edits.Shown(place)
		json, ok := p.message(seq)
		if !ok {
			return
		}
		if !shows(json) {
			hidden++
			skipped = seq
			continue
		}
		if n > 0 {
			dst = append(dst, ',')
		}
		dst, last = items.Show(dst, json, seq)
		first = cmp.Or(first, last)
		n++
	}
	s.endLarge(ctx, w, items.EndList(dst, first, last, place > 0))
}

// openItems is openFinder for a conversation.
func (s *Server) openItems(ctx *fasthttp.RequestCtx, w *work) (f *finder, ok bool) {
	if f, ok = s.openFinder(ctx, w); ok && !there(ctx, w) {
		f.close()
		return nil, false
	}
	return f, ok
}

// findItem returns the message of an item of the live view; seq is 0 if there is none. If ok is
// false the error is answered.
func (f *finder) findItem(id string) (seq uint64, json []byte, ok bool) {
	seq, made := items.Seq(id)
	if !made {
		return f.find(id)
	}
	if _, live := f.w.view.Ext.Edits.Place(seq); !live || seq > f.w.view.Last {
		return 0, nil, true
	}
	json, ok = f.message(seq)
	return seq, json, ok
}

// placeOf returns where an item stands, or stood before it was deleted: programs delete the items
// of a page before they ask for the next one. If ok is false the error is answered.
func (f *finder) placeOf(id string) (place uint64, ok bool) {
	seq, _, ok := f.findItem(id)
	if !ok {
		return 0, false
	}
	if place, live := f.w.view.Ext.Edits.Place(seq); live && seq > 0 {
		return place, true
	}
	if seq, made := items.Seq(id); made && seq <= f.w.view.Last {
		return seq, true
	}
	place, _, err := f.EverHad(id) // the oldest stood at its own place
	if !f.planned(err) {
		return 0, false
	}
	if place == 0 {
		writeNoMessage(f.ctx, id, 0)
	}
	return place, place > 0
}

// serveItem answers GET /v1/conversations/{id}/items/{item_id}.
func (s *Server) serveItem(ctx *fasthttp.RequestCtx, w *work) { s.showItem(ctx, w, anyMessage) }

func (s *Server) serveVisibleItem(ctx *fasthttp.RequestCtx, w *work) {
	s.showItem(ctx, w, untrusted.Visible)
}

// showItem writes the item that the path names, if shows accepts its message.
func (s *Server) showItem(ctx *fasthttp.RequestCtx, w *work, shows func(stored []byte) bool) {
	id, ok := messageID(ctx)
	if !ok {
		return
	}
	f, ok := s.openItems(ctx, w)
	if !ok {
		return
	}
	defer f.close()
	switch seq, json, ok := f.findItem(string(id)); {
	case !ok:
	case seq == 0 || !shows(json):
		writeNoMessage(ctx, string(id), 0)
	default:
		dst, _ := items.Show(beginBody(ctx, fasthttp.StatusOK), json, seq)
		s.endLarge(ctx, w, dst)
	}
}
