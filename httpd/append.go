package httpd

import (
	"crypto/sha256"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
)

// An append is most of the work of a node, so there are four ways through the server for it. They
// take the same steps, and the functions of this file are those that all four share:
//
//	1. read the head: the context, the media type, the key       each way reads its own form
//	   and learn how messages of the context are read            intake, or intakeNow
//	2. parse and check the body, count its tokens                prepareAppend
//	3. stamp the command with the context and the key            prepareAppend
//	4. submit it to the shard, which calls back or wakes us      Store.Do, or Config.Submit
//	5. answer 201 with seqs and versions                         finishAppend
//	   or an error, in a fasthttp response                       outcome
//	6. count the messages and log the append                     finishAppend
//
//	way      for a request that                        step 1        step 5 writes to
//	plain    fasthttp has read                         serveAppend   the response of its context
//	quick    a connection reads in the usual form      serveQuick    the connection
//	polled   a poller reads in the usual form          poller.take   the connection
//	taken    another node has forwarded, in a frame    takeAppend    a frame for that node
//
// All but the plain way leave each request that steps 1 and 2 refuse to the plain way. So
// the text of an error about a request stands in one place.

const maxIdempotencyKey = 255

// validKey says whether an Idempotency-Key may be used.
func validKey(key []byte) bool { return len(key) > 0 && len(key) <= maxIdempotencyKey }

const badKey = "the header Idempotency-Key must be 1 to 255 bytes long, or omitted"

// serveAppend answers POST /v1/contexts/{id}/messages.
func (s *Server) serveAppend(ctx *fasthttp.RequestCtx, w *work) { s.commitAppend(ctx, w) }

// commitAppend carries out an append and writes its response. It returns the version that the
// append has made. If ok is false the error is written, or w.notLeader is set.
func (s *Server) commitAppend(ctx *fasthttp.RequestCtx, w *work) (version uint64, ok bool) {
	text, ok := s.body(ctx)
	if !ok {
		return 0, false
	}
	key := ctx.Request.Header.PeekBytes(headerIdempotencyKey)
	if key != nil && !validKey(key) {
		writeError(ctx, errInvalidMessage, badKey)
		return 0, false
	}
	imported, ok := queryFlag(ctx, "import")
	if !ok {
		return 0, false
	}
	if w.creates, ok = queryFlag(ctx, "create"); !ok {
		return 0, false
	}
	if !s.intake(ctx, w) || w.creates && !s.follows(ctx, w, state.RulesUnits, "an append that creates the context") {
		return 0, false
	}
	r, err := w.prepareAppend(text, key, imported)
	if err != nil {
		writeBodyError(ctx, err)
		return 0, false
	}
	if w.creates {
		r.Cmd, ok = s.withDefaults(ctx, w, r.Cmd)
	}
	ok = ok && s.createForAppend(ctx, w, text) && s.do(ctx, w, r)
	if ok {
		version = r.Result.Version
		endBody(ctx, s.finishAppend(beginBody(ctx, fasthttp.StatusCreated), w, r))
	}
	shard.ReleaseRequest(r)
	return version, ok
}

// prepareAppend parses the body of an append to w.id and returns the request for its shard, which
// keeps nothing of text and key. A nil key means that the client sent none.
func (w *work) prepareAppend(text, key []byte, imported bool) (r *shard.Request, err *body.Error) {
	if imported {
		err = w.parser.ParseImport(text)
	} else {
		err = w.parser.ParseAppend(text)
	}
	if err != nil {
		return nil, err
	}
	h := state.AppendHeader{ID: w.id, Create: w.creates}
	if key != nil {
		h.HasKey, h.Key, h.BodyHash = true, hash16(key), hash16(text)
	}
	r = shard.AcquireRequest()
	r.Cmd = w.parser.AppendCommand(r.Cmd[:0], state.BeginAppend, h)
	return r, nil
}

// hash16 is the first half of a SHA-256. The log keeps it in place of a key and a body.
func hash16(b []byte) (h [16]byte) {
	sum := sha256.Sum256(b)
	copy(h[:], sum[:])
	return h
}

// finishAppend appends the body of the 201 to dst, for an append that the shard has carried out,
// and counts and logs it. The answer to a repeated request is given again and not counted again.
func (s *Server) finishAppend(dst []byte, w *work, r *shard.Request) []byte {
	result := &r.Result
	if !result.Deduplicated {
		for i := range w.parser.Len() {
			tokens, counted := w.parser.Tokens(i)
			s.metrics.appended(w.tally, w.parser.Role(i), tokens, counted)
		}
		s.log.appended(w.id, result.FirstSeq, result.Count, result.Version)
	}
	dst = appendResults(dst, &w.parser, result)
	if w.parser.Ignored() {
		dst = append(dst, ignoredMark)
	}
	return dst
}

// appendResults appends the answer to an append. A repeated answer has the tokens of the first one:
// the messages were stored with them, even if the tokenizer has changed since.
func appendResults(dst []byte, p *body.Parser, result *state.Result) []byte {
	dst = append(dst, '{')
	if p.Batch() {
		dst = append(dst, `"results":[`...)
	}
	for i := range p.Len() {
		seq := result.FirstSeq + uint64(i)
		tokens, _ := p.Tokens(i)
		if v := &result.View; result.Deduplicated && v.First <= seq && seq <= v.Last {
			tokens = v.Slot(seq).Tokens
		}
		if p.Batch() {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = append(dst, '{')
		}
		dst = append(dst, `"seq":`...)
		dst = strconv.AppendUint(dst, seq, 10)
		if !p.Batch() {
			dst = appendVersion(append(dst, ','), result)
		}
		dst = append(dst, `,"token_estimate":`...)
		dst = strconv.AppendUint(dst, uint64(tokens), 10)
		if p.Batch() {
			dst = append(dst, '}')
		}
	}
	if p.Batch() {
		dst = appendVersion(append(dst, `],`...), result)
	}
	if result.Deduplicated {
		dst = append(dst, `,"deduplicated":true`...)
	}
	return append(dst, '}')
}

func appendVersion(dst []byte, result *state.Result) []byte {
	return strconv.AppendUint(append(dst, `"version":`...), result.Version, 10)
}
