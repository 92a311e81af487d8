package httpd

import (
	"bytes"

	"github.com/fastpaca/context-store/httpd/console"
	"github.com/valyala/fasthttp"
)

var headerAccept = []byte("Accept")

// serveConsole answers a GET of the console's pages, and returns false for every other request. The
// documents are for browsers, which ask for HTML: programs get the 404 that the paths always had.
func (s *Server) serveConsole(ctx *fasthttp.RequestCtx, w *work, path []byte) bool {
	if s.cfg.NoConsole || w.forwarded || w.local || !ctx.IsGet() && !ctx.IsHead() {
		return false
	}
	if string(path) == consoleAccessPath {
		serveConsoleAccess(ctx, w)
		return true
	}
	page := console.Find(string(path))
	asked, r := &ctx.Request.Header, &ctx.Response
	if page == nil || page.Policy != "" && !bytes.Contains(asked.PeekBytes(headerAccept), []byte("text/html")) {
		return false
	}
	w.route = routeConsole
	r.Header.Set("ETag", "W/"+page.ETag) // weak: the same for both encodings
	r.Header.Set("Vary", "Accept, Accept-Encoding")
	r.Header.Set("X-Content-Type-Options", "nosniff")
	r.Header.Set("Referrer-Policy", "no-referrer")
	if page.Policy != "" {
		r.Header.Set("Content-Security-Policy", page.Policy)
	}
	if bytes.Contains(asked.PeekBytes(headerIfNoneMatch), []byte(page.ETag)) {
		r.SetStatusCode(fasthttp.StatusNotModified)
		return true
	}
	r.Header.SetContentType(page.Type)
	if asked.HasAcceptEncodingBytes([]byte("gzip")) {
		r.Header.SetBytesKV(headerEncoding, []byte("gzip"))
		r.SetBodyRaw(page.Gzip)
	} else {
		r.SetBodyRaw(page.Plain())
	}
	return true
}
