package httpd

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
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
	var found [][]byte // newest first
	size, prev := 0, uint64(0)
	for _, seq := range seqs {
		if seq >= uint64(before) {
			continue
		}
		json, err := f.Message(seq)
		if err != nil {
			return err
		}
		if !edit.HasID(json, id) {
			continue
		}
		if len(found) == int(limit) || len(found) > 0 && size+len(json) > s.maxAnswer {
			prev = seq + 1
			break
		}
		found, size = append(found, bytes.Clone(json)), size+len(json)
	}
	if len(found) == 0 && before == body.MaxInteger {
		return store.NoMessage(id, 0)
	}
	slices.Reverse(found)
	dst := append(room(beginBody(ctx, fasthttp.StatusOK), size+len(found)), `{"messages":[`...)
	for i, json := range found {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, json...)
	}
	dst = strconv.AppendUint(append(dst, `],"version":`...), w.View.Version, 10)
	if dst = append(dst, `,"prev_seq":`...); prev > 0 {
		dst = strconv.AppendUint(dst, prev, 10)
	} else {
		dst = append(dst, "null"...)
	}
	return s.respondLarge(ctx, w, append(dst, '}'))
}
