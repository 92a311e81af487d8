package httpd

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/turn/record"
)

// serveLive answers GET /v1/contexts/{id}/messages?view=live. Its cursors are places: a message
// that has replaced another stands at that one's, and a page goes on where the last ended, whatever
// was edited or moved meanwhile. A run counts as one message, and stands at the place of its last step.
func (s *Server) serveLive(ctx *fasthttp.RequestCtx, w *work) (err error) {
	p := paramsOf(ctx)
	fromSeq := p.int("from_seq", -body.MaxInteger, body.MaxInteger, 0)
	before, paged := p.optional("before_seq", 1)
	if paged && fromSeq != 0 {
		p.reject(`parameters "from_seq" and "before_seq" are mutually exclusive; send one of them`)
	}
	walk := store.Walk{Unit: store.Joined, From: uint64(max(fromSeq, 1)), Limit: uint64(p.int("limit", 1, maxPage, defaultPage))}
	format, steps, small := p.format(), p.flag("steps"), p.flag("small")
	switch {
	case steps && format != "":
		p.reject(`parameters "steps" and "format" are mutually exclusive; send one of them`)
	case steps:
		walk.Unit = store.Steps
	case format != "":
		walk.Unit, w.rewrites = store.Exchanges, true
	}
	if p.err != nil {
		return p.err
	}
	if small {
		if err := w.admitOnlySmall(); err != nil {
			return err
		}
	}
	if err := w.Read(); err != nil {
		return err
	}
	r := w.Reader(s.maxAnswer)
	switch {
	case paged:
		err = walkBefore(r, &walk, before)
	case fromSeq < 0:
		err = walkFromEnd(r, &walk, uint64(-fromSeq))
	case fromSeq > 1:
		var cursor store.Cursor
		cursor, err = r.Follow(walk.From, steps)
		walk.From = cursor.Place
	}
	if err != nil {
		return err
	}
	page, dst, err := s.beginPage(ctx, w, r, walk)
	if err != nil {
		return err
	}
	dst = append(dst, `{"view":"live",`...)
	if format == "" {
		dst, err = r.Append(append(dst, `"messages":[`...), &page)
		dst = append(dst, ']')
	} else {
		dst, err = appendConverted(dst, r, &page, format)
	}
	if err != nil {
		return err
	}
	live := r.Live()
	previous := live.Edits.Up(page.First)
	if live.Next(min(previous, live.Last+1), true) == 0 {
		previous = 0
	}
	dst = appendInt(dst, `,"version":`, w.View.Version)
	dst = appendCursor(dst, `,"next_seq":`, live.Next(page.Last, false))
	dst = appendCursor(dst, `,"prev_seq":`, previous)
	return respond(ctx, append(dst, '}'))
}

// appendCursor appends a field that is null for the place 0.
func appendCursor(dst []byte, name string, place uint64) []byte {
	dst = append(dst, name...)
	if place == 0 {
		return append(dst, "null"...)
	}
	return strconv.AppendUint(dst, place, 10)
}

// walkBefore makes a walk go backward from the message before a place.
func walkBefore(r *store.Reader, walk *store.Walk, place uint64) error {
	cursor, err := r.Follow(place, false)
	if err != nil {
		return err
	}
	place = cursor.Place
	// A run with a step at the place is not before it. If no message is left there, a run around it has
	// grown past the cursor, and is still to be read.
	live := r.Live()
	if walk.Unit != store.Steps && place <= live.Last && live.Edits.Shown(place) > 0 {
		place, err = live.End(place, true)
	}
	walk.From, walk.Backward = place-1, true
	return err
}

// walkFromEnd makes a walk begin so many messages before the end. Beyond maxPage it counts each step as
// a message, since it may have to read them.
func walkFromEnd(r *store.Reader, walk *store.Walk, back uint64) error {
	live := r.Live()
	if walk.Unit == store.Steps {
		walk.From = live.Edits.Back(live.Last, back)
		return nil
	}
	newest, err := r.Skip(store.Walk{Unit: store.Joined, From: live.Last, Backward: true, Limit: min(back, maxPage)})
	walk.From = newest.First
	if back > maxPage {
		walk.From = live.Edits.Up(live.Edits.Back(newest.First-1, back-maxPage))
	}
	if err != nil || walk.Unit != store.Exchanges || newest.Count == 0 {
		return err
	}
	// The messages back to the question come on top of the limit.
	exchange, err := r.Skip(store.Walk{Unit: store.Exchanges, From: walk.From, Backward: true, Limit: 1})
	walk.From = exchange.First
	walk.Limit += exchange.Count - 1
	return err
}

// appendConverted appends the field "messages" in a provider's format, and the fields that describe the
// conversion.
func appendConverted(dst []byte, r *store.Reader, page *store.Page, format string) ([]byte, error) {
	var renderer message.Renderer
	for place := page.First; place <= page.Last; {
		stored, span, err := r.AppendJoined(nil, place)
		if err != nil {
			return nil, err
		}
		renderer.Add(record.StripInPlace(stored))
		place = r.Live().Edits.Up(span.Last + 1)
	}
	renderer.Borrow(dst)
	dst, result, err := renderer.Append(dst, message.Options{Format: format, Explain: true}, nil)
	return result.AppendExplanation(dst), err
}
