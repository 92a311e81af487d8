package httpd

import (
	"bytes"
	"net"

	"github.com/valyala/fasthttp"
)

// A node without a key on loopback relies on being unreachable from elsewhere. DNS rebinding breaks
// that: a web page makes its own name resolve to 127.0.0.1, and then has the node's origin, so CORS
// does not apply. Only the Host header shows it. Programs are not checked, because they may reach
// the node through a local proxy under any name.

// rejectsHost writes the error for a browser's request to such a node under a name that is not
// trusted, and reports whether it did.
func (s *Server) rejectsHost(ctx *fasthttp.RequestCtx, w *work) bool {
	h := &ctx.Request.Header
	if !s.open() || w.local || w.forwarded || !fromBrowser(h) {
		return false
	}
	local, isTCP := ctx.LocalAddr().(*net.TCPAddr)
	if !isTCP || !local.IP.IsLoopback() || s.cfg.Origins.TrustsHost(h.Host()) {
		return false
	}
	writeError(ctx, errOriginNotAllowed, "without an API key, this node serves browsers only as localhost, not as "+originText(h.Host())+
		"; add that origin to FASTPACA_ALLOWED_ORIGINS, or set FASTPACA_API_KEY")
	return true
}

// fromBrowser reports whether a browser may have sent a request.
func fromBrowser(h *fasthttp.RequestHeader) bool {
	if len(h.PeekBytes(headerOrigin)) > 0 || len(h.PeekBytes(headerFetchSite)) > 0 {
		return true
	}
	// A same-origin read over plain HTTP has neither header. PowerShell also calls itself Mozilla.
	agent := h.UserAgent()
	if bytes.HasPrefix(agent, []byte("Mozilla/")) && !bytes.Contains(agent, []byte("PowerShell/")) {
		return true
	}
	// In Firefox, a page can replace User-Agent. It can empty Accept-Language, but not remove it.
	// Node.js sends that header too, with Sec-Fetch-Mode, which no page can set.
	hasLanguage := len(h.PeekAll("Accept-Language")) > 0
	return hasLanguage && len(h.Peek("Sec-Fetch-Mode")) == 0
}
