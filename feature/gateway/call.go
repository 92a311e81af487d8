package gateway

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/fastpaca/context-store/store/turn"
)

// attempt prepares one call to the upstream: the reader of its reply, and its body in pieces. For a
// turn it is called again after each change of the window.
type attempt func() (p protocol, body [][]byte)

// rejection is an error of the provider that came before any part of a reply, so the call can be
// repeated.
type rejection struct {
	status   int
	header   http.Header
	body     []byte    // of the response
	overflow *overflow // nil unless the error reports one
}

// streamReserver is a response whose stream needs one of a limited number of slots.
type streamReserver interface{ ReserveStream() error }

// relayAsSent relays a request without a context.
func (g *gateway) relayAsSent(w http.ResponseWriter, r *request, p protocol) error {
	feature.NoteRelayed(r.Context())
	return g.relay(w, r, nil, func() (protocol, [][]byte) { return p, [][]byte{r.body} })
}

// relay calls the upstream, and sends the reply to the client. t may be nil.
func (g *gateway) relay(w http.ResponseWriter, r *request, t *pendingTurn, prepare attempt) error {
	defer t.end()
	if reserver, ok := w.(streamReserver); ok && r.fields.IsTrue("stream") {
		if err := reserver.ReserveStream(); err != nil {
			return err
		}
	}
	var first *rejection
	for {
		x := &exchange{gateway: g, w: w, request: r, turn: t, attempt: prepare}
		rejected, err := x.call(x.prepare())
		if rejected == nil {
			return err
		}
		// An error such as a rate limit says nothing about the request, and the SDK retries it.
		if t == nil || !rejected.blamesRequest() {
			return x.providerFailed(rejected)
		}
		// The later errors are about requests that the client has not made.
		first = cmp.Or(first, rejected)
		if !x.retry(rejected) {
			return x.providerFailed(first)
		}
	}
}

// prepare sets x.proto, and returns the body of the call.
func (x *exchange) prepare() (body [][]byte) {
	x.proto, body = x.attempt()
	if t := x.turn; t != nil && t.remedy == withoutFiles && t.want.Fit != turn.CutNothing {
		body = [][]byte{slices.Concat(body...)}
		body[0], t.filesLeftOut = withoutOlderFiles(body[0], x.request.list)
	}
	return body
}

// reject describes the response that x holds. failure is its body, or the data of its error event.
func (x *exchange) reject(failure []byte) *rejection {
	return &rejection{x.status, x.header, x.held, readOverflow(x.status, failure)}
}

// call makes one call. Unless the provider rejects it, it also responds to the client.
func (x *exchange) call(body [][]byte) (rejected *rejection, err error) {
	r := x.request
	x.ctx, x.abort = context.WithCancelCause(r.Context())
	defer x.abort(nil)
	defer func() { x.countFailure(rejected) }()
	if x.turn != nil && x.turn.keeper != nil {
		k := x.turn.keeper
		defer context.AfterFunc(k.ended, func() { x.abort(context.Cause(k.ended)) })()
	}
	response, err := r.to.Do(x.ctx, upstream.Request{
		Path: providerPath(r.Request), Query: forwardedQuery(r.Request), Header: r.Header, Body: body[0], Rest: body[1:],
		Sent: x.turn.recycleWindow,
	})
	if err != nil {
		return nil, x.upstreamFailed(x.ctx, err)
	}
	defer response.Body.Close()
	x.status, x.header = response.StatusCode, response.Header
	succeeded := response.StatusCode/100 == 2
	if succeeded && strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		return x.stream(response.Body)
	}
	x.held, err = upstream.ReadBody(response)
	if err != nil {
		return nil, x.upstreamFailed(x.ctx, err)
	}
	if !succeeded {
		return x.reject(x.held), nil
	}
	x.observe(x.held)
	reply, err := x.proto.read(x.held)
	if err == errReported {
		return x.reject(x.held), nil
	}
	if err == nil {
		err = x.finish()
	}
	if err != nil {
		return nil, err
	}
	x.beginResponse()
	return nil, writeJSON(x.w, x.status, reply)
}

// providerFailed passes an error of the provider on, unchanged.
func (x *exchange) providerFailed(rejected *rejection) error {
	x.Metrics.CountError(rejected.status)
	x.turn.end()
	upstream.CopyHeader(x.w.Header(), rejected.header)
	x.w.WriteHeader(rejected.status)
	_, err := x.w.Write(rejected.body)
	return err
}
