package httpd

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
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
	e, r := s.edit(ctx, w, editHeader(w, &b, key, text), func(p *edit.Plan) error {
		return p.Upsert(edit.UpsertOptions{Skip: b.Skip})
	})
	if r == nil {
		return
	}
	defer shard.ReleaseRequest(r)
	results, failure := e.plan.Results(&r.Result)
	if !e.planned(failure) {
		return
	}
	code := fasthttp.StatusOK
	if results[0].Status == edit.StatusCreated {
		code = fasthttp.StatusCreated
	}
	dst := beginResult(beginBody(ctx, code), &results[0])
	endEdit(ctx, append(dst, ','), &r.Result)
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
	e, r := s.edit(ctx, w, editHeader(w, &b, key, text), func(p *edit.Plan) error {
		return p.Upsert(edit.UpsertOptions{Skip: b.Skip, Whole: true})
	})
	if r == nil {
		return
	}
	defer shard.ReleaseRequest(r)
	results, failure := e.plan.Results(&r.Result)
	if !e.planned(failure) {
		return
	}
	dst := append(beginBody(ctx, fasthttp.StatusOK), `{"results":[`...)
	for i := range results {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(beginResult(dst, &results[i]), '}')
	}
	endEdit(ctx, append(dst, "],"...), &r.Result)
}

// endEdit ends the answer to an edit.
func endEdit(ctx *fasthttp.RequestCtx, dst []byte, r *state.Result) {
	dst = appendVersion(dst, r)
	if r.Deduplicated {
		dst = append(dst, `,"deduplicated":true`...)
	}
	endBody(ctx, append(dst, '}'))
}

// beginResult appends what has become of a message of an upsert, and leaves the object open.
func beginResult(dst []byte, r *edit.Result) []byte {
	dst = strconv.AppendUint(append(dst, `{"seq":`...), r.Seq, 10)
	dst = jsonscan.AppendQuoted(append(dst, `,"status":`...), r.Status)
	dst = strconv.AppendUint(append(dst, `,"token_estimate":`...), uint64(r.Tokens), 10)
	if r.Reason != "" {
		dst = jsonscan.AppendQuoted(append(dst, `,"reason":`...), r.Reason)
	}
	return dst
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
	e, r := s.edit(ctx, w, editHeader(w, &b, key, text), func(p *edit.Plan) error { return p.Rewrite(b.From, b.FromSeq) })
	if r == nil {
		return
	}
	if e.plan.None && !r.Result.Deduplicated {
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
	h := editHeader(w, &body.Edit{HasIfVersion: guarded, IfVersion: uint64(guard)}, key, text)
	e, r := s.edit(ctx, w, h, func(p *edit.Plan) error { return p.Delete(id, seq) })
	if r == nil {
		return
	}
	if e.plan.None && !r.Result.Deduplicated {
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
