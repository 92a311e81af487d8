package gateway

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/upstream"
)

// maxCalls bounds the calls to the upstream for one request.
const maxCalls = 18

// attempt prepares one call to the upstream: the reader of its reply, and its body in pieces. For a
// turn it is called again after each change of the window.
type attempt func() (p protocol, body [][]byte)

// rejection is an error of the provider that came before any part of a reply, so the call can be
// repeated.
type rejection struct {
	status int
	body   []byte // of the response, or the data of the error event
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
	known := g.models.get(r.model)
	for calls := 1; ; calls++ {
		x := &exchange{gateway: g, w: w, request: r, turn: t}
		var body [][]byte
		x.proto, body = prepare()
		rejected, err := x.call(body)
		if rejected == nil {
			return err
		}
		if t == nil || calls == maxCalls || !x.retry(rejected) {
			if t != nil && t.overflowed {
				// No cut has helped, so the errors say nothing about the model.
				g.models.update(r.model, func(c *capacity) { *c = known })
			}
			return x.providerFailed(rejected)
		}
	}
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
		return &rejection{x.status, x.held}, nil
	}
	x.observe(x.held)
	reply, err := x.proto.read(x.held)
	if err == errReported {
		return &rejection{x.status, x.held}, nil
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

// retry changes the window of the turn after a rejection. It reports false if no other window
// would fare better.
func (x *exchange) retry(rejected *rejection) bool {
	r, t := x.request, x.turn
	ctx := r.Context()
	o := readOverflow(rejected.status, rejected.body)
	if o == nil {
		// The client may have left out on purpose what the provider rejects, such as reasoning
		// that it cannot decrypt.
		invalid := rejected.status == http.StatusBadRequest || rejected.status == http.StatusUnprocessableEntity
		if !invalid || !t.Adds {
			return false
		}
		t.want.Own = true
		return t.restart(ctx) == nil
	}
	if t.want.Whole {
		return false
	}
	if t.Estimate == 0 {
		t.want.Measure = true
		if t.restart(ctx) != nil || t.Estimate == 0 {
			return false
		}
	}
	if o.limit == 0 {
		o.limit = x.statedLimit(ctx, r.model)
	}
	before := t.Estimate
	var model capacity
	x.models.update(r.model, func(c *capacity) {
		c.rejected(*o, before, r.maxReply, t.overflowed)
		model = *c
	})
	t.overflowed = true
	limit, _ := model.room(r.maxReply)
	t.want.Limit = min(limit, max(uint64(float64(before)*leastCut), 1))
	t.want.Capacity, t.want.Measure, t.want.Shorten = t.want.Limit, true, true
	// Otherwise the newest messages alone are too large.
	if t.restart(ctx) != nil || t.Estimate >= before {
		return false
	}
	x.Metrics.CountOverflowRetry()
	return true
}

// statedLimit returns the limit that the provider has stated before, or does in its list of models.
func (x *exchange) statedLimit(ctx context.Context, key modelKey) uint64 {
	var known uint64
	if model := x.models.get(key); !model.guessed {
		known = model.limit
	}
	return cmp.Or(lookUpLimit(ctx, key), known)
}

// providerFailed passes an error of the provider on, unchanged.
func (x *exchange) providerFailed(rejected *rejection) error {
	x.Metrics.CountError(rejected.status)
	x.turn.end()
	upstream.CopyHeader(x.w.Header(), x.header)
	x.w.WriteHeader(rejected.status)
	_, err := x.w.Write(x.held)
	return err
}
