package httpd

import (
	"bytes"
	"runtime/debug"
	"slices"
	"time"

	"github.com/fastpaca/context-store/httpd/limit"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/valyala/fasthttp"
)

// handle answers one request.
func (s *Server) handle(ctx *fasthttp.RequestCtx) {
	framing := framingOf(&ctx.Request.Header)
	if framing.fault != "" {
		s.refuse(ctx, errInvalidRequest, framing.fault)
		return
	}
	s.answer(ctx)
	if ctx.Hijacked() {
		return // a stream has a head of its own, and ends its connection by itself
	}
	forbidCaching(ctx)
	s.share(ctx)
	if framing.closes || s.stopping() {
		ctx.SetConnectionClose()
	}
	writeDirectly(ctx)
}

// forbidCaching marks the answer in ctx. A cache in front may keep one without the mark, and then
// serve an old tail after an append.
// Pages of the console have an ETag: browsers may keep them, and ask whether they are still good.
func forbidCaching(ctx *fasthttp.RequestCtx) {
	value := noStore
	if len(ctx.Response.Header.PeekBytes(headerETag)) > 0 {
		value = noCache
	}
	ctx.Response.Header.SetCanonical(headerCacheControl, value)
}

// answer fills the response to one request. Nothing of ctx outlives it: ids and bodies are copied
// into the command or the answer before it returns.
func (s *Server) answer(ctx *fasthttp.RequestCtx) {
	w := s.work.Get().(*work)
	if c, ok := ctx.Conn().(*conn); ok {
		w.unsure, c.quick.unsure = c.quick.unsure, false
	}
	w.trace.read(ctx, s.cfg.AuditLevel)
	w.trace.echo(ctx) // now, because a stream writes its head early
	s.metrics.inflight.Add(1)
	defer s.finish(ctx, w)
	s.dispatch(ctx, w)
}

// finish ends every request: it answers a panic with a 500, observes, and gives w back. A w that saw a
// panic is dropped, since nobody knows what state it is in.
func (s *Server) finish(ctx *fasthttp.RequestCtx, w *work) {
	s.countAnswer(ctx, w)
	s.metrics.inflight.Add(-1)
	if w.ticket != (limit.Ticket{}) {
		s.limiter.Done(w.ticket, len(ctx.Response.Body()), time.Now())
	}
	if v := recover(); v != nil {
		s.panicked(ctx, w, v, debug.Stack())
		s.audit(ctx, w)
		w.trace.echo(ctx)
		s.metrics.observe(w.route, fasthttp.StatusInternalServerError, time.Since(ctx.Time()))
		return
	}
	s.audit(ctx, w)
	w.trace.echo(ctx)
	status := ctx.Response.StatusCode()
	s.metrics.observe(w.route, status, time.Since(ctx.Time()))
	if status >= 500 && w.route != routeHealthReady { // a node that starts says "not ready" by design
		s.log.failed(w.route, w.id, status, errorCode(ctx.Response.Body()))
	}
	if status >= 400 && w.path != nil && w.path.writeError != nil && !w.ownResponse {
		formatError(ctx, w.path.writeError)
	}
	passes := status == fasthttp.StatusTooManyRequests || status == fasthttp.StatusServiceUnavailable
	if passes && w.streams() && isEventSource(&ctx.Request.Header) {
		comeBack(ctx)
	}
	w.release()
	s.work.Put(w)
	// A large body must not stay with the connection. Nothing refers to it any more.
	ctx.Request.ReleaseBody(retainBody)
}

// panicked makes a 500 the answer to a request whose handler panicked with v.
func (s *Server) panicked(ctx *fasthttp.RequestCtx, w *work, v any, stack []byte) {
	s.log.panicked(w.route, w.id, v, stack)
	ctx.Response.Reset()
	writeError(ctx, errInternal, internalMessage)
}

const internalMessage = "internal server error; the node's log has the details"

// dispatch checks a request in the order that helps a client most: credentials, path, method, id.
// Then it runs the operation.
func (s *Server) dispatch(ctx *fasthttp.RequestCtx, w *work) {
	path, _ := target(ctx)
	at, op, rawID := s.routes.find(ctx.Method(), path)
	if at == nil && (w.local || w.forwarded) {
		at, op, rawID = internalRoutes.find(ctx.Method(), path)
	}
	if w.path, w.op = at, op; at != nil {
		w.route = at.route
	}
	if w.route != routePeer && !w.forwarded && s.reserved(ctx) {
		ctx.SetConnectionClose()
		writeError(ctx, errOverloaded, overloadedMessage)
		return
	}
	if s.rejectsHost(ctx, w) {
		return
	}
	if !w.forwarded && isAPI(path) && !s.enter(ctx, w) {
		return
	}
	if at == nil && s.serveConsole(ctx, w, path) {
		return
	}
	if at == nil || w.route == routePeer && s.cfg.Peer == nil || w.forwarded && !at.acceptsForwarded() {
		writeError(ctx, errNotFound, "unknown path; /openapi.json lists the endpoints")
		return
	}
	if op == nil {
		allow := at.allow()
		ctx.Response.Header.Set("Allow", allow)
		writeError(ctx, errMethodNotAllowed, "method not allowed on this path; use one of "+allow)
		return
	}
	if w.who.Grant != nil { // removing the token from the query has replaced the target
		path, _ = target(ctx)
		_, _, rawID = s.routes.find(ctx.Method(), path)
	}
	nameParameters(ctx, w)
	if (op.feature == nil && rawID != nil && w.route != routePurgeReceipt || op.feature != nil && op.namesContext()) && !setID(ctx, w, rawID) {
		return
	}
	if (w.who.Grant != nil || w.who.Prefix != "") && !s.confine(ctx, w) {
		return
	}
	s.run(ctx, w)
}

// acceptsForwarded reports whether other nodes may forward requests for this path.
func (n *pathNode) acceptsForwarded() bool {
	return slices.ContainsFunc(n.operations, func(op *operation) bool {
		return op.runs != here || op.feature != nil && op.feature.Forwarded
	})
}

// setID decodes the id in the path into w.id, or writes the error.
func setID(ctx *fasthttp.RequestCtx, w *work, rawID []byte) (ok bool) {
	switch w.id, ok = decodeID(&w.decoded, rawID); {
	case ok:
	case w.route == routeDrain || w.route == routeUndrain:
		writeError(ctx, errNodeNotFound, noSuchNode)
	default:
		writeError(ctx, errInvalidContextID, "a context id is 1 to 255 bytes of UTF-8 without control characters and without /; percent-encode the rest")
	}
	return ok
}

// run serves an authorized request.
func (s *Server) run(ctx *fasthttp.RequestCtx, w *work) {
	if createsOnly(ctx, w) {
		toCreate(ctx, w)
	}
	withBlocks, ok := queryBlocks(ctx, w)
	if !ok {
		return
	}
	switch {
	case w.op.precheck != nil && !w.forwarded && !w.op.precheck(s, ctx, w):
	case w.op.view != nil && w.untrusted():
		w.op.view(s, ctx, w)
	default:
		s.placeWithCopies(ctx, w)
	}
	if withBlocks && w.op != upsertOperation { // an upsert has its blocks in its window
		s.addBlocks(ctx, w)
	}
	nameFields(ctx, w)
}

// place calls the handler of w.op on the node that the table names.
func (s *Server) place(ctx *fasthttp.RequestCtx, w *work) {
	switch {
	case w.op.runs == here || w.id == nil:
		w.op.serve(s, ctx, w)
	case forkGuard(ctx, w) != nil, turnGuard(ctx, w) != nil:
		s.serve(ctx, w, (*Server).serveForkWrite)
	default:
		s.serve(ctx, w, w.op.serve)
	}
}

// The names and values of headers, in the form in which fasthttp keeps them. Never written to.
var (
	contentTypeJSON      = []byte("application/json")
	headerAuthorization  = []byte("Authorization")
	headerIdempotencyKey = []byte("Idempotency-Key")
	headerEncoding       = []byte("Content-Encoding")

	headerContentLength    = []byte("Content-Length")
	headerTransferEncoding = []byte("Transfer-Encoding")
	codingChunked          = []byte("chunked")
	headerConnection       = []byte("Connection")
	optionClose            = []byte("close")
	headerCacheControl     = []byte("Cache-Control")
	noStore                = []byte("no-store")
	noCache                = []byte("no-cache")
	headerETag             = []byte("Etag")
)

// body returns the request's body once its media type is JSON, or answers the error. The bytes are
// fasthttp's, valid until the handler returns.
func (s *Server) body(ctx *fasthttp.RequestCtx) (body []byte, ok bool) {
	h := &ctx.Request.Header
	body = utf.CutMark(ctx.Request.Body())
	if len(body) == 0 {
		return nil, true // a media type without a body says nothing
	}
	if !isJSON(h.ContentType()) {
		writeError(ctx, errUnsupportedMediaType, "send the body as JSON in UTF-8, with the header Content-Type: application/json")
		return nil, false
	}
	if encoding := h.PeekBytes(headerEncoding); len(encoding) > 0 && !bytes.EqualFold(encoding, []byte("identity")) {
		writeError(ctx, errUnsupportedMediaType, "send the body without Content-Encoding; compressed bodies are not supported")
		return nil, false
	}
	if encoding := utf.Wide(body); encoding != "" {
		writeError(ctx, errInvalidJSON, "the body is "+encoding+" text; send it in UTF-8")
		return nil, false
	}
	return body, true
}

// isJSON accepts application/json, with any parameters but a charset that is not UTF-8, and no type at all.
func isJSON(contentType []byte) bool {
	if len(contentType) == 0 || string(contentType) == "application/json" {
		return true
	}
	media, parameters, _ := bytes.Cut(contentType, []byte(";"))
	if !bytes.EqualFold(bytes.TrimSpace(media), contentTypeJSON) {
		return false
	}
	for len(parameters) > 0 {
		var parameter []byte
		parameter, parameters, _ = bytes.Cut(parameters, []byte(";"))
		name, value, _ := bytes.Cut(parameter, []byte("="))
		if !bytes.EqualFold(bytes.TrimSpace(name), []byte("charset")) {
			continue
		}
		value = bytes.Trim(bytes.TrimSpace(value), `"`)
		if !bytes.EqualFold(value, []byte("utf-8")) && !bytes.EqualFold(value, []byte("utf8")) {
			return false
		}
	}
	return true
}
