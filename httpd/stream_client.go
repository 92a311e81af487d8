package httpd

import (
	"bytes"
	"net"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/httpd/stream"
)

// clientOf says how the client of a stream has to be answered.
func (s *Server) clientOf(ctx *fasthttp.RequestCtx) stream.Client {
	h := &ctx.Request.Header
	return stream.Client{
		Head: s.streamHead(ctx), Chunked: h.IsHTTP11(), KeepsOn: !ctx.Request.ConnectionClose(),
		Deflate: takesDeflate(h.Peek("Sec-WebSocket-Extensions")),
	}
}

// isEventSource says whether the client is an EventSource: a browser's, or the package eventsource
// of npm. Both ask with the cache mode no-store, which adds Cache-Control, while fetch (and with it
// @microsoft/fetch-event-source) does so on demand only. Other clients that send the same headers
// are no browsers, and have no Sec-Fetch-Mode. Browsers leave it out for http:// on other machines.
func isEventSource(h *fasthttp.RequestHeader) bool {
	return string(h.Peek("Accept")) == "text/event-stream" &&
		bytes.Contains(h.Peek("Cache-Control"), []byte("no-cache")) &&
		(len(h.Peek("Sec-Fetch-Mode")) > 0 || bytes.HasPrefix(h.UserAgent(), []byte("Mozilla/")))
}

// comeBack turns the refusal in ctx into a stream that ends at once. EventSource gives up for ever
// on any status but 200, and this refusal will pass: so it comes back after the same time that
// Retry-After tells others.
func comeBack(ctx *fasthttp.RequestCtx) {
	r := &ctx.Response
	text := "retry: " + string(r.Header.Peek("Retry-After")) + "000\n: " + errorCode(r.Body()) + "\n"
	r.Header.Del("Retry-After")
	r.SetStatusCode(fasthttp.StatusOK)
	r.Header.SetContentType(stream.SSEType)
	r.SetBodyString(text)
}

// takesDeflate says whether a WebSocket client offers permessage-deflate on terms that hold here:
// the server uses no context, but always the whole window.
func takesDeflate(extensions []byte) bool {
	for offer := range bytes.SplitSeq(extensions, []byte{','}) {
		name, terms, _ := bytes.Cut(offer, []byte{';'})
		if string(bytes.TrimSpace(name)) == "permessage-deflate" && !bytes.Contains(terms, []byte("server_max_window_bits")) {
			return true
		}
	}
	return false
}

// hijack has serve write the whole response, head included, after the handler has returned.
func hijack(ctx *fasthttp.RequestCtx, serve func(net.Conn)) {
	ctx.HijackSetNoResponse(true) // fasthttp would announce a body of length 0
	ctx.Hijack(serve)
}
