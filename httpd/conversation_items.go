package httpd

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature/conversations/items"
	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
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
	routeVisibleItems = routeConversations + "/{id}/visible/items"
	routeVisibleItem  = routeVisibleItems + "/{item_id}"
)

// errNoConversation is also the error for a deleted conversation.
var errNoConversation = store.Outcome(state.CodeNotFound)

// serveItems answers GET /v1/conversations/{id}/items.
func (s *Server) serveItems(ctx *fasthttp.RequestCtx, w *work) error {
	return s.listItems(ctx, w, anyMessage)
}

func (s *Server) serveVisibleItems(ctx *fasthttp.RequestCtx, w *work) error {
	return s.listItems(ctx, w, untrusted.Show)
}

func anyMessage(stored []byte) []byte { return stored }

// listItems writes a page of the messages as show returns them. Those for which it returns nil do not
// count towards the limit, because OpenAI's packages stop at an empty page.
func (s *Server) listItems(ctx *fasthttp.RequestCtx, w *work, show func(stored []byte) []byte) error {
	p := paramsOf(ctx)
	limit := min(p.int("limit", 1, body.MaxInteger, defaultItems), maxItemPage)
	query := ctx.QueryArgs()
	order, after := string(query.Peek("order")), string(query.Peek("after"))
	if order != "" && order != "asc" && order != "desc" {
		p.reject(`parameter "order" must be asc or desc`)
	}
	if p.err != nil {
		return p.err
	}
	from, err := readFrom(w, after)
	if err != nil {
		return err
	}
	w.rewrites = true
	r := w.Reader(s.maxAnswer)
	live, backward := r.Live(), order != "asc"
	switch {
	case after == "" && backward:
		from = live.Last + 1
	case after != "":
		from, err = endOfItem(r, from, backward)
	}
	list := itemList{show: show, walk: store.Walk{Unit: store.Joined, From: live.Next(from, backward), Backward: backward, Limit: uint64(limit)}}
	list.dst = append(beginBody(ctx, fasthttp.StatusOK), `{"object":"list","data":[`...)
	// Further pages of messages fill in for the hidden ones.
	for hidden := -1; err == nil && list.hidden > hidden && list.isOpen() && len(list.dst) < s.maxAnswer; {
		hidden = list.hidden
		err = s.addItems(w, r, &list)
	}
	if err != nil {
		return err
	}
	return respond(ctx, items.EndList(list.dst, list.first, list.last, list.walk.From > 0))
}

// endOfItem returns the place after which a walk goes on from the item that was at a place.
func endOfItem(r *store.Reader, place uint64, backward bool) (uint64, error) {
	cursor, err := r.Follow(place, false)
	switch {
	case err != nil, cursor.Removed && backward:
		return cursor.Place, err
	case cursor.Removed:
		return cursor.Place - 1, nil
	}
	return r.Live().End(cursor.Place, backward) // an item is a whole run
}

// itemList is a page of items while it is written.
type itemList struct {
	show        func(stored []byte) []byte
	walk        store.Walk // of the rest; From is 0 at the end of the conversation
	dst         []byte
	first, last string // ids
	hidden      int
}

func (l *itemList) isOpen() bool {
	return l.walk.From > 0 && l.walk.Limit > 0 && l.hidden < maxHiddenItems
}

// addItems adds the next page of messages to a list.
func (s *Server) addItems(w *work, r *store.Reader, l *itemList) error {
	page, err := r.Plan(l.walk)
	if err == nil {
		err = s.admitPlanned(w, r, len(l.dst)+page.Size)
	}
	if err != nil {
		return err
	}
	l.dst = room(l.dst, page.Size)
	live := r.Live()
	var scratch []byte
	for n := uint64(0); n < page.Count && l.isOpen(); n++ {
		stored, span, err := r.AppendJoined(scratch[:0], l.walk.From)
		if err != nil {
			return err
		}
		scratch = stored
		l.walk.From = live.Next(span.Last, false)
		if l.walk.Backward {
			l.walk.From = live.Next(span.First, true)
		}
		l.add(l.show(stored), live.Edits.Shown(span.Last))
	}
	return nil
}

// add adds a message, which is nil if it is hidden.
func (l *itemList) add(json []byte, seq uint64) {
	if json != nil {
		if l.first != "" {
			l.dst = append(l.dst, ',')
		}
		l.dst, l.last = items.Show(l.dst, json, seq)
		l.walk.Limit--
	} else {
		l.hidden++
	}
	if l.hidden == maxHiddenItems && l.walk.From > 0 {
		l.last = items.IDOfSeq(seq) // the next page starts after the skipped messages
	}
	l.first = cmp.Or(l.first, l.last)
}

// findItem returns the seq of an item of the live view, or 0.
func findItem(w *work, f *store.Finder, id string) (uint64, error) {
	if w.View.Ext.Tombstoned {
		return 0, errNoConversation
	}
	seq, made := items.Seq(id)
	if !made {
		return f.Find(id)
	}
	if _, live := w.View.Ext.Edits.Place(seq); !live || seq > w.View.Last {
		return 0, nil
	}
	return seq, nil
}

// readFrom reads the conversation. It returns where the item with this id stands, or stood before it
// was deleted: programs delete the items of a page before they ask for the next one. Without an id
// it returns 0.
func readFrom(w *work, id string) (place uint64, err error) {
	if id == "" {
		if err = w.Read(); err == nil && w.View.Ext.Tombstoned {
			err = errNoConversation
		}
		return 0, err
	}
	f, err := w.OpenFinder()
	if err != nil {
		return 0, err
	}
	defer f.Close()
	seq, err := findItem(w, f, id)
	if err != nil {
		return 0, err
	}
	if place, live := w.View.Ext.Edits.Place(seq); live && seq > 0 {
		return place, nil
	}
	if seq, made := items.Seq(id); made && seq <= w.View.Last {
		return seq, nil
	}
	place, err = f.Oldest(id) // it stood at its own place
	if err == nil && place == 0 {
		err = store.NoMessage(id, 0)
	}
	return place, err
}

// serveItem answers GET /v1/conversations/{id}/items/{item_id}.
func (s *Server) serveItem(ctx *fasthttp.RequestCtx, w *work) error {
	return s.showItem(ctx, w, anyMessage)
}

func (s *Server) serveVisibleItem(ctx *fasthttp.RequestCtx, w *work) error {
	return s.showItem(ctx, w, untrusted.Show)
}

// showItem writes the item that the path names, unless show returns nil for its message.
func (s *Server) showItem(ctx *fasthttp.RequestCtx, w *work, show func(stored []byte) []byte) error {
	id, err := messageID(ctx)
	if err != nil {
		return err
	}
	f, err := w.OpenFinder()
	if err != nil {
		return err
	}
	seq, err := findItem(w, f, id)
	f.Close()
	if err != nil {
		return err
	}
	if seq == 0 {
		return store.NoMessage(id, 0)
	}
	w.rewrites = true
	place, _ := w.View.Ext.Edits.Place(seq)
	one := itemList{show: show, walk: store.Walk{Unit: store.Joined, From: place, Limit: 1}, dst: beginBody(ctx, fasthttp.StatusOK)}
	if err := s.addItems(w, w.Reader(s.maxAnswer), &one); err != nil {
		return err
	}
	if one.hidden > 0 {
		return store.NoMessage(id, 0)
	}
	return respond(ctx, one.dst)
}
