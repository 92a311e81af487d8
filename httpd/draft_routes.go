package httpd

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/httpd/draft"
	"github.com/fastpaca/context-store/httpd/stream"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

const draftsPath = "drafts/"

// draftKey returns the key of the draft that the path names, or answers the error.
func draftKey(ctx *fasthttp.RequestCtx) (key string, ok bool) {
	path, _ := target(ctx)
	_, raw, _ := bytes.Cut(path[len(contextsPrefix):], []byte("/"+draftsPath))
	raw, _, _ = bytes.Cut(raw, []byte("/"))
	text, ok := decodeSegment(raw)
	if !ok || !validKey(text) || !fitsHeader(text) {
		writeError(ctx, errInvalidDraft, "the key of a draft is 1 to 255 characters of ASCII, percent-encoded, without a space "+
			"at either end; it is the Idempotency-Key of the message that the draft becomes")
		return "", false
	}
	return string(text), true
}

// fitsHeader says whether all clients send a key in the header Idempotency-Key as it stands in a
// path. They trim spaces there, and some send other characters than ASCII as Latin-1.
func fitsHeader(key []byte) bool {
	for _, c := range key {
		if c < ' ' || c > '~' {
			return false
		}
	}
	return key[0] != ' ' && key[len(key)-1] != ' '
}

// draftContext finds the context of a draft on the leader. known: the draft was there, so that
// nothing needs to be asked of other nodes. If ok is false, the request is answered or goes to
// another node.
func (s *Server) draftContext(ctx *fasthttp.RequestCtx, w *work, known bool) (c *state.Context, ok bool) {
	var code state.Code
	if known {
		_, known = s.store.Intake(w.id)
	}
	if known {
		c, code = s.store.Replica(w.id)
	} else {
		c, code = s.store.Context(w.id)
	}
	if code == state.CodeOK {
		if c.View(&w.view); w.view.Ext.Tombstoned {
			code = state.CodeTombstoned
		}
	}
	switch code {
	case state.CodeOK:
		return c, true
	case state.CodeNotLeader:
		w.notLeader = true
	default:
		w.notLeader = w.forwarded && code == state.CodeShuttingDown
		writeOutcome(ctx, w.honest(code))
	}
	return nil, false
}

// openDraft returns the drafts of w.id, to be released, and its context. With quick, a draft that
// is known saves the look-up of the context on its leader. If b is nil, the request is answered or
// goes to another node.
func (s *Server) openDraft(ctx *fasthttp.RequestCtx, w *work, key string, quick bool) (b *draft.Board, c *state.Context) {
	if b = s.drafts.board(w.id, true); b == nil {
		w.notLeader = true
		return nil, nil
	}
	c, ok := s.draftContext(ctx, w, quick && b.Knows(key))
	if !ok {
		b.Release()
		return nil, nil
	}
	b.Of(w.view.Ext.Born, time.Now())
	return b, c
}

// serveWriteDraft answers POST /v1/contexts/{id}/drafts/{key}.
func (s *Server) serveWriteDraft(ctx *fasthttp.RequestCtx, w *work) {
	key, ok := draftKey(ctx)
	if !ok {
		return
	}
	text, ok := s.body(ctx)
	if !ok {
		return
	}
	in, err := w.parser.ParseDraft(text)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	b, c := s.openDraft(ctx, w, key, true)
	if b == nil {
		return
	}
	defer b.Release()
	now, hash := time.Now(), draft.HashKey(key)
	if _, saved := c.Keyed(hash); saved {
		b.Settle(stream.KeyedIn(c), now)
		writeError(ctx, errDraftEnded, "the draft is finished: the message with this key was appended; use a new key for another reply")
		return
	}
	if slices.Contains(w.view.Ext.Stops, hash) {
		b.Stop(key, now)
	}
	piece := draft.Write{
		Key: key, Chunks: in.Chunks, Offset: in.Offset, Data: in.Data, Low: in.Low, High: in.High,
		TTL: time.Duration(in.TTLMs) * time.Millisecond,
	}
	offset, code := b.Write(&piece, now)
	if code == draft.TooMany { // some may be messages already, which run notices later
		b.Settle(stream.KeyedIn(c), now)
		offset, code = b.Write(&piece, now)
	}
	if code == draft.OK && needsHold(&w.view, now) {
		s.holdTTL(w.id)
	}
	writeDraftAnswer(ctx, in.Offset, offset, code)
}

func writeDraftAnswer(ctx *fasthttp.RequestCtx, sent, offset uint64, code draft.Code) {
	switch code {
	case draft.OK:
		dst := append(beginBody(ctx, fasthttp.StatusOK), `{"offset":`...)
		endBody(ctx, append(strconv.AppendUint(dst, offset, 10), '}'))
	case draft.Differs:
		at := strconv.FormatUint(offset, 10)
		dst := beginError(ctx, errConflict, "offset mismatch: the draft ends at offset "+at+", not at "+strconv.FormatUint(sent, 10)+
			"; resend the text from byte "+at+", or from chunk "+at)
		endBody(ctx, append(append(append(dst, `,"offset":`...), at...), '}'))
	case draft.IsOver:
		writeError(ctx, errDraftEnded, "the draft was stopped; stop generating, and append the partial reply with this key as Idempotency-Key")
	case draft.OtherKind:
		writeError(ctx, errInvalidDraft, "a draft holds either text or chunks; continue with the kind that it started with")
	case draft.TooLong:
		writeError(ctx, errPayloadTooLarge, "the draft would have more than "+strconv.Itoa(draft.BytesMax>>20)+" MiB; append the message")
	case draft.TooMany:
		writeError(ctx, errTooManyDrafts, "this context has "+strconv.Itoa(draft.ContextMax)+" open drafts, which is the maximum; append their messages, or stop some")
	case draft.Full:
		writeError(ctx, errOverloaded, "the drafts on this node have reached their memory limit; append without a draft, or retry later")
	}
}

// serveStopDraft answers DELETE /v1/contexts/{id}/drafts/{key}.
func (s *Server) serveStopDraft(ctx *fasthttp.RequestCtx, w *work) {
	key, ok := draftKey(ctx)
	if !ok {
		return
	}
	b, c := s.openDraft(ctx, w, key, false)
	if b == nil {
		return
	}
	defer b.Release()
	if !s.intake(ctx, w) {
		return
	}
	hash := draft.HashKey(key)
	if _, saved := c.Keyed(hash); !saved {
		if w.rules >= state.RulesLive { // else a new leader would not know of the stop
			r := shard.AcquireRequest()
			defer shard.ReleaseRequest(r)
			r.Cmd = state.EncodeStopDraft(r.Cmd[:0], w.id, hash)
			if !s.do(ctx, w, r) {
				return
			}
		}
		b.Stop(key, time.Now())
	}
	ctx.Response.SetStatusCode(fasthttp.StatusNoContent)
}

// serveUIStream answers GET /v1/contexts/{id}/drafts/{key}/ui-stream.
func (s *Server) serveUIStream(ctx *fasthttp.RequestCtx, w *work) {
	key, ok := draftKey(ctx)
	if !ok {
		return
	}
	var now struct{ Open bool }
	var rejected *client.Error
	path := feature.ContextPath(string(w.id), "/"+draftsPath+url.PathEscape(key))
	switch err := s.self.Do(context.Background(), client.Request{Path: path}, &now); {
	case err != nil && (!errors.As(err, &rejected) || rejected.Status >= fasthttp.StatusInternalServerError):
		s.writeClientError(ctx, w, err) // 204 would end useChat's wait
		return
	case !now.Open:
		ctx.Response.SetStatusCode(fasthttp.StatusNoContent)
		return
	}
	if st := s.beginStream(ctx, w, stream.UI, &stream.Params{Draft: key, Client: s.clientOf(ctx)}); st != nil {
		hijack(ctx, func(c net.Conn) {
			st.ServeUI(c)
			s.serveNext(c, st)
		})
	}
}

// serveDraft answers GET /v1/contexts/{id}/drafts/{key}.
func (s *Server) serveDraft(ctx *fasthttp.RequestCtx, w *work) {
	key, ok := draftKey(ctx)
	if !ok {
		return
	}
	b, c := s.openDraft(ctx, w, key, false)
	if b == nil {
		return
	}
	defer b.Release()
	b.Settle(stream.KeyedIn(c), time.Now())
	offset, open := b.State(key)
	dst := strconv.AppendUint(append(beginBody(ctx, fasthttp.StatusOK), `{"offset":`...), offset, 10)
	if open {
		dst = append(dst, `,"open":true}`...)
	} else {
		dst = append(dst, `,"open":false}`...)
	}
	endBody(ctx, dst)
}
