package httpd

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
)

// serveSameID answers GET /v1/contexts/{id}/messages/{message_id}?all=true: the messages of the log
// with this id, also those that were replaced or removed. A chat shows earlier answers from it.
func (s *Server) serveSameID(ctx *fasthttp.RequestCtx, w *work, id string) {
	limit, ok := queryInt(ctx, "limit", 1, maxPage, defaultPage)
	if !ok {
		return
	}
	before, ok := queryInt(ctx, "before_seq", 1, body.MaxInteger, body.MaxInteger)
	if !ok {
		return
	}
	f, ok := s.openFinder(ctx, w)
	if !ok {
		return
	}
	seqs, err := f.Candidates(id)
	f.close()
	if !f.planned(err) {
		return
	}
	var found [][]byte // newest first
	size, prev := 0, uint64(0)
	for _, seq := range seqs {
		if seq >= uint64(before) {
			continue
		}
		json, ok := f.message(seq)
		if !ok {
			return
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
		writeNoMessage(ctx, id, 0)
		return
	}
	slices.Reverse(found)
	dst := append(room(beginBody(ctx, fasthttp.StatusOK), size+len(found)), `{"messages":[`...)
	for i, json := range found {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, json...)
	}
	dst = strconv.AppendUint(append(dst, `],"version":`...), w.view.Version, 10)
	if dst = append(dst, `,"prev_seq":`...); prev > 0 {
		dst = strconv.AppendUint(dst, prev, 10)
	} else {
		dst = append(dst, "null"...)
	}
	s.endLarge(ctx, w, append(dst, '}'))
}
