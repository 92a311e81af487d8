package httpd

import (
	"encoding/json"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/preview"
)

const routePreview = routeWindow + "/preview"

// previewParameters are those of windowParameters that a preview has.
var previewParameters = []string{
	"budget_tokens", "format", "cache", "thinking", "explain", "since", "record", "steps", "shorten_results", "open_calls", "stale_thinking",
	"model", "time_zone",
}

// previewCopies is how often a preview copies its messages: into a command, and into the view.
const previewCopies = 2

// servePreview serves POST /v1/contexts/{id}/context/preview.
func (s *Server) servePreview(ctx *fasthttp.RequestCtx, w *work) error {
	p := paramsOf(ctx)
	q := p.window()
	if p.err != nil {
		return p.err
	}
	if q.recall != nil || q.request.Whole {
		return store.ErrInvalidQuery.New(`a preview has neither "scope" nor recall; store the messages, and read the window`)
	}
	request, err := preview.Parse(ctx.Request.Body())
	if err != nil {
		return err
	}
	if request.Call != nil {
		return s.serveAdvice(ctx, w, request.Call)
	}
	began := time.Now()
	q.countFor(w) // as the context will count once it has learned
	list, err := s.previews.Read(&w.Op, request, began)
	if err != nil {
		return err
	}
	q.applyContext(w)
	q.isPreview = true
	if q.record {
		q.storedRungs = w.Rungs()
	}
	head := appendInt(nil, `{"last_seq":`, w.View.Last)
	head = appendInt(head, `,"version":`, w.View.Version)
	head = append(head, `,"unsaved_id":"`+list.ID()+`"`...)
	if q.request.NameStaleThinking && !request.History {
		// The messages cannot show that the caller's copy has lost one, for example to a purge.
		head = w.View.AppendStaleThinking(head)
	}
	render := func(dst []byte) ([]byte, error) {
		dst = append(dst, head...)
		if request.More {
			return append(dst, '}'), nil
		}
		if err := s.buildPreview(w, list, request, &q); err != nil {
			return dst, err
		}
		dst, err := s.appendBuiltWindow(append(dst, windowField...), ctx, w, &q, began)
		return append(dst, '}'), err
	}
	if err := s.respondWindow(ctx, w, render); err != nil {
		return err // the previous list stays, so the request can be repeated
	}
	s.previews.Hold(list, request.UnsavedID)
	return nil
}

// serveAdvice tells a client what its next call of a model has to leave out.
func (s *Server) serveAdvice(ctx *fasthttp.RequestCtx, w *work, call *ladder.ClientCall) error {
	if err := w.Prepare(); err != nil {
		return err
	}
	if err := w.Read(); err != nil { // a missing or foreign context fails as in any preview
		return err
	}
	advice, _ := json.Marshal(call.Advise(time.Now())) // it has only numbers and booleans
	return s.respondWindow(ctx, w, func(dst []byte) ([]byte, error) {
		dst = append(dst, `{"next":`...)
		dst = append(dst, advice...)
		return append(dst, '}'), nil
	})
}

// buildPreview fills w.Window. A short request can name a long list, so its copies need room too.
func (s *Server) buildPreview(w *work, list *preview.List, request *preview.Request, q *windowQuery) error {
	timeout := s.roomWait
	if w.forwarded {
		timeout = store.TimeFor(min(timeout, forwardedRoomWait), w.Deadline)
	}
	copies := s.room.Share(callerOf(&w.who))
	defer copies.Release()
	size := previewCopies * list.Bytes()
	if size > retainBody && !copies.Extend(size, timeout) {
		return errNoRoom
	}
	if int64(size) > s.room.Stats().Max/2 {
		w.Room = nil // the window would wait for the copies; it takes its room after them
	}
	return list.Build(&w.Op, request, q.request, q.shortens)
}
