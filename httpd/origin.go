package httpd

import (
	"bytes"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/httpd/access"
)

// A browser sends some requests of any page to any server: forms, fetch without special headers,
// WebSockets. Without an API key that is enough to write here, or to read over a WebSocket. So
// these requests are refused for pages of other origins, but for those that
// FASTPACA_ALLOWED_ORIGINS names. Plain reads are answered: the browser keeps the answer from the
// page, unless it has the headers of share.

var (
	headerOrigin        = []byte("Origin")
	headerFetchSite     = []byte("Sec-Fetch-Site")
	headerForwardedHost = []byte("X-Forwarded-Host")

	headerAllowOrigin   = []byte("Access-Control-Allow-Origin")
	headerExposeHeaders = []byte("Access-Control-Expose-Headers")
	headerVary          = []byte("Vary")
	varyOrigin          = []byte("Origin")
	exposedHeaders      = []byte("Allow, Retry-After, WWW-Authenticate, X-Fastpaca-Ignored, X-Request-Id, X-Should-Retry, " +
		"X-Fastpaca-Context, X-Fastpaca-Draft, X-Fastpaca-Read, X-Fastpaca-Truncated, X-Fastpaca-Owner-Checked, " +
		"X-Fastpaca-Files-Left-Out, X-Fastpaca-History-Lost")
)

const (
	allowedMethods = "GET, HEAD, POST, PUT, PATCH, DELETE"
	allowedHeaders = "Authorization, Content-Type, Idempotency-Key, If-None-Match, Last-Event-ID"
	// preflightAge is for how many seconds a browser may remember the answer to a preflight.
	// Chromium remembers none longer.
	preflightAge = "7200"
)

// isPreflight reports whether a browser asks if its page may send a request.
func isPreflight(ctx *fasthttp.RequestCtx) bool {
	h := &ctx.Request.Header
	return ctx.IsOptions() && len(h.PeekBytes(headerOrigin)) > 0 && len(h.Peek("Access-Control-Request-Method")) > 0
}

// checkOrigin returns an error for the request of a page that may not send it.
func (s *Server) checkOrigin(ctx *fasthttp.RequestCtx, w *work) error {
	h := &ctx.Request.Header
	sender := access.Sender{Origin: h.PeekBytes(headerOrigin), Site: h.PeekBytes(headerFetchSite)}
	if len(sender.Origin) == 0 && len(sender.Site) == 0 || (ctx.IsGet() || ctx.IsHead()) && !w.streams() {
		return nil
	}
	sender.Host, sender.ForwardedHost = h.Host(), h.PeekBytes(headerForwardedHost)
	if sender.Foreign() && !s.cfg.Origins.Has(sender.Origin) {
		return errOriginNotAllowed.New("CORS: the origin " + originText(sender.Origin) + " is not allowed; add it to FASTPACA_ALLOWED_ORIGINS on every node")
	}
	return nil
}

// originText is how an error names an origin.
func originText(origin []byte) string {
	if len(origin) == 0 {
		return "another origin"
	}
	return strconv.Quote(string(origin[:min(len(origin), maxID)]))
}

// servePreflight allows the request that the page asks about. All headers are allowed: clients
// send some of their own, such as those of traces, and the server ignores headers that it does not
// know.
func (s *Server) servePreflight(ctx *fasthttp.RequestCtx, w *work) error {
	if err := s.checkOrigin(ctx, w); err != nil {
		return err
	}
	asked, r := &ctx.Request.Header, &ctx.Response
	r.SetStatusCode(fasthttp.StatusNoContent)
	r.Header.Set("Access-Control-Allow-Methods", allowedMethods)
	headers := asked.Peek("Access-Control-Request-Headers")
	if len(headers) == 0 || !all(bytes.ReplaceAll(headers, []byte(","), nil), byteOfValue) {
		headers = []byte(allowedHeaders)
	}
	r.Header.SetBytesV("Access-Control-Allow-Headers", headers)
	r.Header.Set("Access-Control-Max-Age", preflightAge)
	if string(asked.Peek("Access-Control-Request-Private-Network")) == "true" {
		// Chromium before 142 asks this way whether a public page may reach a private address.
		// Later ones ask the user.
		r.Header.Set("Access-Control-Allow-Private-Network", "true")
	}
	return nil
}

// share lets pages of allowed origins read the answer in ctx.
func (s *Server) share(ctx *fasthttp.RequestCtx) {
	if s.cfg.Origins.None() || !isAPI(ctx.Request.Header.RequestURI()) {
		return
	}
	r := &ctx.Response.Header
	r.SetCanonical(headerVary, varyOrigin)
	if origin := ctx.Request.Header.PeekBytes(headerOrigin); s.cfg.Origins.Has(origin) {
		if s.cfg.Origins.All() {
			origin = []byte("*")
		}
		r.SetCanonical(headerAllowOrigin, origin)
		r.SetCanonical(headerExposeHeaders, exposedHeaders)
	}
}

// streamHead returns the lines of the answer's head that a stream has in addition to its own.
func (s *Server) streamHead(ctx *fasthttp.RequestCtx) (lines string) {
	s.share(ctx)
	for _, name := range [...][]byte{headerRequestID, headerIgnored, headerOwnerChecked, headerVary, headerAllowOrigin, headerExposeHeaders} {
		if value := ctx.Response.Header.PeekBytes(name); len(value) > 0 {
			lines += string(name) + ": " + string(value) + "\r\n"
		}
	}
	return lines
}
