package httpd

import (
	"strconv"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// What became of a message, as answers say it.
const (
	statusCreated  = "created"
	statusReplaced = "replaced"
	statusSkipped  = "skipped"
)

// editBody reads the head of a request that edits. If ok is false it is answered, or goes to
// another node.
func (s *Server) editBody(ctx *fasthttp.RequestCtx, w *work) (text, key []byte, ok bool) {
	if text, ok = s.body(ctx); !ok || !guardInPlace(ctx, w, text) {
		return nil, nil, false
	}
	key = ctx.Request.Header.PeekBytes(headerIdempotencyKey)
	if key != nil && !validKey(key) {
		writeError(ctx, errInvalidMessage, badKey)
		return nil, nil, false
	}
	if string(ctx.Method()) != fasthttp.MethodDelete {
		if w.creates, ok = queryFlag(ctx, "create"); !ok {
			return nil, nil, false
		}
	}
	return text, key, s.intake(ctx, w) && s.follows(ctx, w, state.RulesUnits, "an edit")
}

// guardInPlace refuses a DELETE with if_version in the body, and other edits with it in the query.
// To ignore a guard would overwrite what the client has not seen.
func guardInPlace(ctx *fasthttp.RequestCtx, w *work, text []byte) bool {
	if string(ctx.Method()) == fasthttp.MethodDelete {
		if w.parser.HasVersionGuard(text) {
			writeError(ctx, errInvalidQuery, `a DELETE accepts "if_version" as a query parameter, not in the body`)
			return false
		}
		return true
	}
	_, query := target(ctx)
	var buf [64]byte
	if _, n := parameter(&buf, query, "if_version"); n > 0 {
		writeError(ctx, errInvalidQuery, `this request accepts "if_version" in the body, not as a query parameter`)
		return false
	}
	return true
}

// servePutMessage answers PUT /v1/contexts/{id}/messages/{message_id}.
func (s *Server) servePutMessage(ctx *fasthttp.RequestCtx, w *work) {
	id, ok := messageID(ctx)
	if !ok {
		return
	}
	text, key, ok := s.editBody(ctx, w)
	if !ok {
		return
	}
	b, err := w.parser.ParseMessage(text, id)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	if !s.createFor(ctx, w, &b, text) {
		return
	}
	if e, r := s.edit(ctx, w, key, text, func(e *editing) bool { return e.upsert(&b, false) }); r != nil {
		dst, status, ok := e.results(nil, &r.Result)
		if ok {
			code := fasthttp.StatusOK
			if status == statusCreated {
				code = fasthttp.StatusCreated
			}
			dst = append(append(beginBody(ctx, code), dst...), ',')
			endEdit(ctx, dst, &r.Result)
		}
		shard.ReleaseRequest(r)
	}
}

// serveUpsert answers POST /v1/contexts/{id}/messages/upsert.
func (s *Server) serveUpsert(ctx *fasthttp.RequestCtx, w *work) {
	text, key, ok := s.editBody(ctx, w)
	if !ok {
		return
	}
	b, err := w.parser.ParseUpsert(text)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	if !s.createFor(ctx, w, &b, text) {
		return
	}
	if e, r := s.edit(ctx, w, key, text, func(e *editing) bool { return e.upsert(&b, true) }); r != nil {
		if dst, _, ok := e.results(nil, &r.Result); ok {
			dst = append(append(append(beginBody(ctx, fasthttp.StatusOK), `{"results":[`...), dst...), `}],`...)
			endEdit(ctx, dst, &r.Result)
		}
		shard.ReleaseRequest(r)
	}
}

// endEdit ends the answer to an edit.
func endEdit(ctx *fasthttp.RequestCtx, dst []byte, r *state.Result) {
	dst = appendVersion(dst, r)
	if r.Deduplicated {
		dst = append(dst, `,"deduplicated":true`...)
	}
	endBody(ctx, append(dst, '}'))
}

// results appends the answer for each message of an upsert, without the brace that ends the last
// one. status is that of the last one. If ok is false the error is answered.
func (e *editing) results(dst []byte, r *state.Result) (_ []byte, status string, ok bool) {
	p, v := &e.w.parser, &e.w.view
	// The written ones have these seqs, in the order of the body.
	next, end := r.FirstSeq, r.FirstSeq+uint64(r.Count)
	sent := e.sent
	for i := range p.Len() {
		written, seq, tokens := len(sent) > 0 && sent[0] == i, e.found[i].seq, e.found[i].tokens
		status = statusSkipped
		switch {
		case r.Deduplicated: // what the first attempt did is in the log
			written = false
			if next < end {
				json, ok := e.message(next)
				if !ok {
					return nil, "", false
				}
				id := string(jsonscan.Text(nil, p.ID(i)))
				if written = jsonscan.Equal(state.MessageID(fieldsOf(json)), id) || state.IsErased(next, json); written {
					tokens, _, _ = state.StoredFacts(json)
					if status = statusCreated; v.Slot(next).Flags&ring.FlagReplaces != 0 {
						status = statusReplaced
					}
				}
			}
		case written:
			tokens, _ = p.Tokens(i)
			if status = statusCreated; e.change.Replaces[len(e.sent)-len(sent)] > 0 {
				status = statusReplaced
			}
			sent = sent[1:]
		}
		if written {
			seq = next
			next++
		} else if e.found[i].inSummary {
			status = statusReplaced
		}
		if i > 0 {
			dst = append(dst, "},"...)
		}
		dst = append(strconv.AppendUint(append(dst, `{"seq":`...), seq, 10), `,"status":"`...)
		dst = append(append(dst, status...), `","token_estimate":`...)
		dst = strconv.AppendUint(dst, uint64(tokens), 10)
		if reason := e.found[i].reason; reason != "" && !written {
			dst = append(append(append(dst, `,"reason":"`...), reason...), '"')
		}
	}
	return dst, status, true
}

// serveRewrite answers POST /v1/contexts/{id}/rewrite.
func (s *Server) serveRewrite(ctx *fasthttp.RequestCtx, w *work) {
	text, key, ok := s.editBody(ctx, w)
	if !ok {
		return
	}
	b, err := w.parser.ParseRewrite(text)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	if b.Edits != nil {
		s.importEdits(ctx, w, b.Edits)
		return
	}
	if !s.createFor(ctx, w, &b, text) {
		return
	}
	e, r := s.edit(ctx, w, key, text, func(e *editing) bool { return e.rewrite(&b) })
	if r == nil {
		return
	}
	if e.none && !r.Result.Deduplicated {
		writeNoMessage(ctx, string(b.From), 0)
	} else {
		dst := append(beginBody(ctx, fasthttp.StatusOK), `{"results":[`...)
		for i := range w.parser.Len() {
			if i > 0 {
				dst = append(dst, ',')
			}
			tokens, _ := w.parser.Tokens(i)
			dst = strconv.AppendUint(append(dst, `{"seq":`...), r.Result.FirstSeq+uint64(i), 10)
			dst = strconv.AppendUint(append(dst, `,"token_estimate":`...), uint64(tokens), 10)
			dst = append(dst, '}')
		}
		endEdit(ctx, append(dst, "],"...), &r.Result)
	}
	shard.ReleaseRequest(r)
}

// rewrite plans to take everything from a message on out of the live view, and to append the
// messages of the body.
func (e *editing) rewrite(b *body.Edit) (ok bool) {
	e.guard(b)
	v, seq := &e.w.view, b.FromSeq
	if b.From != nil {
		if seq, _, ok = e.find(string(b.From)); !ok {
			return false
		}
		if e.none = seq == 0; e.none {
			return true
		}
	}
	if seq > v.Last+1 {
		writeSeqBeyondEnd(e.ctx, "from_seq", seq, &state.Result{Version: v.Version, LastSeq: v.Last}, "specify an existing message")
		return false
	}
	if place, live := v.Ext.Edits.Place(seq); live {
		seq = place
	}
	for i := range e.w.parser.Len() {
		e.write(i, 0)
	}
	return e.cut(seq)
}

// serveDeleteMessage answers DELETE /v1/contexts/{id}/messages/{message_id}.
func (s *Server) serveDeleteMessage(ctx *fasthttp.RequestCtx, w *work) {
	if id, ok := messageID(ctx); ok {
		s.deleteMessage(ctx, w, string(id), 0)
	}
}

// serveDeleteSeq answers DELETE /v1/contexts/{id}/messages?seq=.
func (s *Server) serveDeleteSeq(ctx *fasthttp.RequestCtx, w *work) {
	if seq, ok := seqGiven(ctx, "which message to remove; DELETE /v1/contexts/{id} deletes the context"); ok {
		s.deleteMessage(ctx, w, "", seq)
	}
}

// seqGiven reads the parameter seq, which has to say what missing says, or answers the error.
func seqGiven(ctx *fasthttp.RequestCtx, missing string) (seq uint64, ok bool) {
	n, given, ok := queryOptional(ctx, "seq", 1, body.MaxInteger)
	if ok && !given {
		writeError(ctx, errInvalidQuery, `parameter "seq" must specify `+missing)
	}
	return uint64(n), ok && given
}

// deleteMessage takes the message with this id, or with this seq, out of the live view.
func (s *Server) deleteMessage(ctx *fasthttp.RequestCtx, w *work, id string, seq uint64) {
	guard, guarded, ok := queryOptional(ctx, "if_version", 0, body.MaxInteger)
	if !ok {
		return
	}
	_, key, ok := s.editBody(ctx, w)
	if !ok {
		return
	}
	text := []byte("DELETE " + strconv.FormatUint(seq, 10) + " " + id)
	e, r := s.edit(ctx, w, key, text, func(e *editing) bool {
		e.guard(&body.Edit{HasIfVersion: guarded, IfVersion: uint64(guard)})
		gone := seq
		if id != "" {
			if gone, _, ok = e.find(id); !ok {
				return false
			}
		}
		if gone == 0 && len(e.summary.named(id)) > 0 {
			return e.removeFromSummary(e.summary, id)
		}
		_, live := w.view.Ext.Edits.Place(gone)
		e.none = gone == 0 || gone > w.view.Last || !live
		e.change.Removed = []uint64{gone}
		return e.none || e.editCopy(e.summary, gone, state.Message{})
	})
	if r == nil {
		return
	}
	if e.none && !r.Result.Deduplicated {
		writeNoMessage(ctx, id, seq)
	} else {
		endEdit(ctx, append(beginBody(ctx, fasthttp.StatusOK), '{'), &r.Result)
	}
	shard.ReleaseRequest(r)
}

// writeNoMessage is the 404 of a message that is not in the live view.
func writeNoMessage(ctx *fasthttp.RequestCtx, id string, seq uint64) {
	name := "id " + strconv.Quote(id)
	if id == "" {
		name = "seq " + strconv.FormatUint(seq, 10)
	}
	writeError(ctx, errMessageNotFound, "the history has no message with "+name+
		", or it was removed; GET .../messages?view=live lists the current messages")
}
