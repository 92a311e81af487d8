package httpd

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/body"
)

// serveSameID answers GET /v1/contexts/{id}/messages/{message_id}?all=true: the messages of the log
// with this id, also those that were replaced or removed. A chat shows earlier answers from it.
func (s *Server) serveSameID(ctx *fasthttp.RequestCtx, w *work, id string) error {
	p := paramsOf(ctx)
	limit := p.int("limit", 1, maxPage, defaultPage)
	before := p.int("before_seq", 1, body.MaxInteger, body.MaxInteger)
	if p.err != nil {
		return p.err
	}
	f, err := w.OpenFinder()
	if err != nil {
		return err
	}
	seqs, err := f.Candidates(id)
	f.Close()
	if err != nil {
		return err
	}
	r := w.Reader(s.maxAnswer)
	seqs = slices.DeleteFunc(seqs, func(seq uint64) bool { return seq >= uint64(before) })
	page, err := r.PlanVersions(id, seqs, int(limit))
	if err != nil {
		return err
	}
	if len(page.Seqs) == 0 && before == body.MaxInteger {
		return store.NoMessage(id, 0)
	}
	if err := s.admitPlanned(w, r, page.Size); err != nil {
		return err
	}
	dst := append(room(beginBody(ctx, fasthttp.StatusOK), page.Size), `{"messages":[`...)
	for i, seq := range slices.Backward(page.Seqs) {
		json, err := r.Message(seq)
		if err != nil {
			return err
		}
		dst = append(dst, json...)
		if i > 0 {
			dst = append(dst, ',')
		}
	}
	dst = appendInt(dst, `],"version":`, w.View.Version)
	return respond(ctx, append(appendCursor(dst, `,"prev_seq":`, page.Before), '}'))
}
