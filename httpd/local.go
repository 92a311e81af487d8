package httpd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// Client returns a client that acts as p without a socket. Every call is authorized, and then
// served here or forwarded to the shard's leader, like a request from the network. The client
// retries; it is meant for background work.
func (s *Server) Client(p access.Principal) *client.Client {
	return newLocalClient(&localTransport{s: s, who: p}, false)
}

// clientFor returns a client that acts as the caller of a request, and does not retry.
func (s *Server) clientFor(w *work) *client.Client {
	if s.cfg.AuditLevel > AuditOff {
		w.trace.ensureID() // the audit lines of all its calls share one id
	}
	return newLocalClient(&localTransport{s: s, who: w.who, trace: w.trace, byFeature: w.operation.feature != nil, finishing: w.finishing}, true)
}

// newLocalClient sets Addr and Key so that the client does not read them from the environment.
func newLocalClient(t *localTransport, noRetry bool) *client.Client {
	return &client.Client{Addr: "in-process", Key: "ignored", NoRetry: noRetry, HTTPClient: &http.Client{Transport: t}}
}

// localTransport serves requests in the caller's goroutine.
type localTransport struct {
	s         *Server
	who       access.Principal
	trace     trace
	byFeature bool // see work.byFeature
	finishing bool // see feature.Finishing
}

// localConn stands in for the connection of an in-process request. None of its methods is called.
type localConn struct {
	net.Conn
	serve func(net.Conn) // set by hijack
}

// hijack has serve write the whole response, head included, after the handler has returned.
func hijack(ctx *fasthttp.RequestCtx, serve func(net.Conn)) {
	if c, ok := ctx.Conn().(*localConn); ok {
		c.serve = serve
		return
	}
	ctx.HijackSetNoResponse(true) // fasthttp would announce a body of length 0
	ctx.Hijack(serve)
}

// RoundTrip implements http.RoundTripper. A request that has started is not interrupted: the
// server's own timeouts bound it. A stream ends with the request's context.
func (t *localTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, conn := &fasthttp.RequestCtx{}, &localConn{}
	ctx.Init2(conn, t.s.log, false)
	if err := errors.Join(copyRequest(ctx, r), r.Context().Err()); err != nil {
		return nil, err
	}
	share := t.serve(r.Context(), ctx)
	if conn.serve != nil {
		return pipeResponse(r, conn.serve)
	}
	body := ctx.Response.Body()
	if r.Method == http.MethodHead {
		body = nil
	}
	status, buffered := ctx.Response.StatusCode(), feature.NewBody(body)
	buffered.OnClose = sync.OnceFunc(share.Release)
	response := &http.Response{
		StatusCode: status, Status: http.StatusText(status), Header: http.Header{}, ContentLength: int64(len(body)), Request: r,
		Body: buffered,
	}
	for name, value := range ctx.Response.Header.All() {
		response.Header.Add(string(name), string(value))
	}
	return response, nil
}

// windowKey is the key of the context value with featureWriter.window.
type windowKey struct{}

// serve fills the response of ctx, and returns its share of the room. call is the caller's context.
func (t *localTransport) serve(call context.Context, ctx *fasthttp.RequestCtx) (share quota.Share) {
	s, w := t.s, t.s.work.Get().(*work)
	w.local, w.who, w.trace, w.byFeature = true, t.who, t.trace, t.byFeature
	w.finishing = t.finishing || feature.IsFinishing(call)
	defer func() {
		share = s.holdResponse(ctx, w)
		window, ok := call.Value(windowKey{}).(*quota.Share)
		if ok && w.operation.beginsTurn() {
			// The gateway keeps this response until the model has it, in place of any earlier one.
			window.Release()
			*window = share.Move()
		}
		if v := recover(); v != nil {
			s.panicked(ctx, w, v, debug.Stack())
			return // w may be in any state
		}
		w.release()
		s.work.Put(w)
	}()
	if h := &ctx.Request.Header; s.cfg.ObserveCall != nil {
		s.cfg.ObserveCall(h.Method(), h.RequestURI(), h.PeekBytes(headerIdempotencyKey), ctx.Request.Body())
	}
	if err := s.dispatch(ctx, w); err != nil {
		s.writeError(ctx, w, err)
	}
	s.audit(ctx, w)
	return share
}

// copyRequest copies r into ctx, and closes its body.
func copyRequest(ctx *fasthttp.RequestCtx, r *http.Request) error {
	ctx.Response.Header.SetNoDefaultContentType(true)
	h := &ctx.Request.Header
	h.SetMethod(r.Method)
	h.SetRequestURI(r.URL.RequestURI())
	for name, values := range r.Header {
		if name != "Authorization" && name != "Upgrade" && len(values) > 0 && values[0] != feature.NoKey {
			h.Set(name, values[0])
		}
	}
	if r.Body == nil {
		return nil
	}
	defer r.Body.Close()
	if shared, ok := r.Body.(*feature.Body); ok {
		ctx.Request.SetBodyRaw(shared.Bytes)
		return nil
	}
	body := bytes.NewBuffer(make([]byte, 0, max(r.ContentLength, 0)+bytes.MinRead))
	_, err := body.ReadFrom(r.Body)
	ctx.Request.SetBodyRaw(body.Bytes())
	return err
}

// pipeResponse runs a stream over a pipe, and reads the head of its response.
func pipeResponse(r *http.Request, serve func(net.Conn)) (*http.Response, error) {
	ours, theirs := net.Pipe()
	go func() {
		defer theirs.Close()
		serve(theirs)
	}()
	unwatch := context.AfterFunc(r.Context(), func() { ours.Close() })
	end := func() {
		unwatch()
		ours.Close()
	}
	response, err := http.ReadResponse(bufio.NewReader(ours), r)
	if err != nil {
		end()
		return nil, err
	}
	response.Body = &localBody{response.Body, end}
	return response, nil
}

// localBody is the body of an in-process stream.
type localBody struct {
	io.Reader
	release func()
}

// Close implements io.Closer.
func (b *localBody) Close() error {
	b.release()
	return nil
}

// description is a context as its leader describes it.
type description struct {
	Status          string          `json:"status"`
	Version         uint64          `json:"version"`
	CreatedAt       time.Time       `json:"created_at"`
	TTLSeconds      uint64          `json:"ttl_seconds"`
	Metadata        json.RawMessage `json:"metadata"`
	MetadataVersion *uint64         `json:"metadata_version"` // nil until all nodes know it
	EditsJSON       json.RawMessage `json:"edits"`

	edits *ring.Edits
}

func (d *description) deleted() bool { return d.Status == "tombstoned" }

// describe reads a context from its leader with the node's own rights, optionally with its edits.
func (s *Server) describe(id []byte, edits bool) (d description, err error) {
	path := feature.ContextPath(string(id), "")
	if edits {
		path += "?edits=true"
	}
	if err = s.self.Do(context.Background(), client.Request{Path: path}, &d); err != nil || d.EditsJSON == nil {
		return d, err
	}
	d.edits, err = state.ParseEdits(d.EditsJSON)
	return d, err
}
