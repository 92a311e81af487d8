package gateway

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/upstream"
)

// drainWait is how long a complete stream may take to end, so that its connection can be reused.
const drainWait = 100 * time.Millisecond

// protocol reads the reply to one request.
type protocol interface {
	// read reads a reply that is not streamed, and returns the body for the client.
	read(body []byte) ([]byte, error)
	// add reads the next event of a stream. data is nil unless the event holds a JSON object.
	add(e event, data jsonscan.Fields) (step, error)
	// stop makes text the whole reply, and returns the events that end its stream.
	stop(text string) []byte
	// reply returns the messages to store, and the provider's count of the request or 0.
	reply() (messages [][]byte, inputTokens uint64)
	// failure returns an event that makes the SDKs raise an error.
	failure(e *client.Error) []byte
}

// phase says how far a stream is after an event.
type phase uint8

const (
	running phase = iota
	// closing events tell the client that the reply is complete, so they wait for the commit.
	closing
	// complete is closing where the stream may also end without a last event.
	complete
	ended
	// failed is an error of the upstream that the SDKs raise as it is.
	failed
)

// step is the result of one event.
type step struct {
	out   []byte // for the client; valid until the next event
	text  string // for the draft
	phase phase
}

// exchange is one call to the upstream.
type exchange struct {
	*gateway
	w     http.ResponseWriter
	ctx   context.Context
	abort context.CancelCauseFunc
	proto protocol
	turn  *turn // nil for a call without memory

	text      []byte // of the reply so far
	held      []byte // closing events
	flushed   bool   // the response has begun
	delivered bool   // the client has got a part of it
}

// relay sends a body upstream, given in pieces, and the reply to the client. t may be nil.
func (g *gateway) relay(w http.ResponseWriter, r *request, p protocol, t *turn, body ...[]byte) error {
	defer t.end()
	x := &exchange{gateway: g, w: w, proto: p, turn: t}
	x.ctx, x.abort = context.WithCancelCause(r.Context())
	defer x.abort(nil)
	if t == nil {
		feature.NoteRelayed(r.Context())
	} else {
		t.Fields = nil
		if k := t.keeper; k != nil {
			defer context.AfterFunc(k.ended, func() { x.abort(context.Cause(k.ended)) })()
		}
	}
	r.forget()
	response, err := r.to.Do(x.ctx, upstream.Request{
		Path: r.URL.Path, Query: forwardedQuery(r.Request), Header: r.Header, Body: body[0], Rest: body[1:],
	})
	if err != nil {
		return g.upstreamFailed(x.ctx, err)
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return g.passThrough(x.ctx, w, response)
	}
	upstream.CopyHeader(w.Header(), response.Header)
	x.describeTurn()
	if strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		return x.stream(response.Body)
	}
	reply, err := upstream.ReadBody(response)
	if err != nil {
		return g.upstreamFailed(x.ctx, err)
	}
	if reply, err = p.read(reply); err == nil {
		err = t.commit(p.reply())
	}
	if err != nil {
		return err
	}
	return writeJSON(w, response.StatusCode, reply)
}

// passThrough makes a response of the upstream that of the gateway.
func (g *gateway) passThrough(ctx context.Context, w http.ResponseWriter, response *http.Response) error {
	body, err := upstream.ReadBody(response)
	if err != nil {
		return g.upstreamFailed(ctx, err)
	}
	upstream.CopyHeader(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, err = w.Write(body)
	return err
}

// describeTurn sets the gateway's own headers.
func (x *exchange) describeTurn() {
	t, h := x.turn, x.w.Header()
	if t == nil {
		return
	}
	id, _ := t.target()
	if h.Set(headerContext, id); t.Truncated > 0 {
		h.Set(headerTruncated, strconv.Itoa(t.Truncated))
	}
	if t.keeper != nil && !t.anonymous {
		h.Set(headerDraft, t.key)
	}
}

// stream relays a stream, and ends it in one of three ways: complete, stopped or with an error.
func (x *exchange) stream(body io.Reader) error {
	x.w.Header().Set("X-Accel-Buffering", "no") // nginx would hold events back
	last, err := x.copyEvents(newEventReader(body))
	cause := context.Cause(x.ctx)
	switch {
	case err == nil && last == failed:
	case err == nil:
		if err = x.turn.commit(x.proto.reply()); err == nil {
			x.send(x.held, true)
			defer time.AfterFunc(drainWait, func() { x.abort(nil) }).Stop()
			_, _ = io.Copy(io.Discard, body)
			return nil
		}
	case x.turn != nil && (cause == errStopped || cause == context.Canceled && x.delivered && len(x.text) > 0):
		// An SDK stops a reply by closing its connection.
		x.held = x.proto.stop(string(x.text))
		err = x.turn.commit(x.proto.reply())
	}
	x.turn.end()
	switch {
	case err != nil && !x.flushed:
		return err // a status lets the SDK retry
	case err != nil:
		x.held = x.proto.failure(asClientError(err))
	}
	x.send(x.held, true)
	return nil
}

// copyEvents relays events until the reply is complete or has failed. The last ones stay in x.held.
func (x *exchange) copyEvents(events *eventReader) (phase, error) {
	at, size := running, 0
	for at < ended {
		e, err := events.next()
		switch {
		case x.ctx.Err() != nil:
			return at, context.Cause(x.ctx)
		case err == io.EOF && at == complete:
			return at, nil
		case err == io.EOF:
			return at, errBrokenStream
		case err != nil:
			return at, x.upstreamFailed(x.ctx, err)
		}
		if size += len(e.raw); size > maxStreamBytes || len(x.held) > upstream.ReplyMax {
			return at, errLargeReply
		}
		s, err := x.proto.add(e, jsonscan.ParseFields(e.data))
		if err != nil {
			return at, err
		}
		if s.phase == failed {
			x.held = nil
		}
		if at = max(at, s.phase); at >= ended || at > running && x.turn != nil {
			x.held, s.out = append(x.held, s.out...), nil
		}
		x.send(s.out, !events.waiting())
		x.show(s.text)
	}
	return at, nil
}

// maxStreamBytes bounds the events of one reply. Each token takes some hundred bytes.
const maxStreamBytes = 256 << 20

// show adds text to the reply so far, and to the draft.
func (x *exchange) show(text string) {
	if x.turn == nil {
		return
	}
	if x.text = append(x.text, text...); x.turn.keeper != nil {
		x.turn.keeper.show(x.text)
	}
}

// send writes events to the client. The first ones begin the response at once. If the client has
// left, send ends the call.
func (x *exchange) send(events []byte, flush bool) {
	if len(events) == 0 && !x.flushed {
		return
	}
	_, err := x.w.Write(events)
	if flush || !x.flushed {
		x.flushed = true
		x.w.(http.Flusher).Flush()
	}
	if err != nil {
		x.abort(nil)
	}
	x.delivered = x.delivered || x.ctx.Err() == nil
}
