package httpd

import (
	"bytes"
	"math"
	"net"
	"sync"

	"github.com/fasthttp/websocket"
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/httpd/stream"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// streamConfig says where streams find their contexts: with a Router, by way of it.
func (s *Server) streamConfig() stream.Config {
	c := stream.Config{
		Options: s.cfg.Streams, Max: s.cfg.StreamMax, Metrics: s.metrics.streams, Log: s.cfg.Logger, RoomBytes: s.roomSize(),
		Here: func(id []byte) (stream.Source, state.Code) { return s.node.Context(id) },
	}
	if s.router != nil {
		c.Here = func(id []byte) (stream.Source, state.Code) { return s.router.Stream(id) }
		c.Elsewhere = s.router.Remote
	}
	c.Drafts, c.Follow = s.drafts.board, s.drafts.follow
	return c
}

// ServeRemoteStream serves a stream from this node's replica to a node that has none: the other end
// of Router.Remote. It owns c and returns when the stream has ended. open is not kept.
func (s *Server) ServeRemoteStream(open []byte, c net.Conn) { s.streams.ServeRelay(open, c) }

// openStream serves a request for a stream of w.ID.
func (s *Server) openStream(ctx *fasthttp.RequestCtx, w *work, kind stream.Kind) error {
	p, message := parseStreamParams(ctx, kind)
	p.Client = s.clientOf(ctx)
	if message != "" {
		return store.ErrInvalidQuery.New(message)
	}
	return s.beginStream(ctx, w, kind, &p)
}

// beginStream is openStream for a request without fault.
func (s *Server) beginStream(ctx *fasthttp.RequestCtx, w *work, kind stream.Kind, p *stream.Params) error {
	if s.draining.Load() {
		return store.Outcome(state.CodeShuttingDown)
	}
	if p.Closed && kind == stream.SSE && s.isClosed(w.ID, p.Version) {
		ctx.Response.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	}
	p.Guard, p.Client.Share = s.guard(w), s.streamShare(w)
	p.Client.Caller = callerOf(&w.who)
	if p.Guard != nil && p.Guard.Shows != nil {
		p.Guard.Bare, p.Include = !p.Include, true
	}
	st, code := s.streams.Open(kind, w.ID, p, store.RouteWait)
	if code != state.CodeOK {
		return store.ReadOutcome(code)
	}
	if st == nil {
		return s.noStream(w)
	}
	if err := s.recheckOwner(w); err != nil {
		st.Release()
		return err
	}
	s.bind(w, st)
	return s.answerStream(ctx, st, kind)
}

// isClosed says whether nothing happened to a context since it was deleted at this version.
func (s *Server) isClosed(id []byte, version uint64) bool {
	now, err := s.describe(id, core.Plain)
	return err == nil && now.Deleted() && now.Version == version
}

// parseStreamParams reads cursor, include_messages and, for SSE, Last-Event-ID, which comes from a
// browser that reconnects to the same URL and therefore goes before cursor. message says what is
// wrong, if anything.
func parseStreamParams(ctx *fasthttp.RequestCtx, kind stream.Kind) (p stream.Params, message string) {
	p.Include = true
	var buf [64]byte
	_, query := target(ctx)
	if value, n := parameter(&buf, query, "cursor"); n > 1 || n == 1 && !parsePlace(value, &p) {
		return p, "cursor must be a version (an integer of at least 0 without a sign) or the id of an event of /events, given once"
	}
	for _, flag := range [...]struct {
		name string
		to   *bool
	}{{"include_messages", &p.Include}, {"drafts", &p.Drafts}} {
		value, n := parameter(&buf, query, flag.name)
		switch v := string(value); {
		case n > 1:
			return p, flag.name + " is given twice; send it once"
		case n == 0:
		case v == "true" || v == "1":
			*flag.to = true
		case v == "false" || v == "0":
			*flag.to = false
		default:
			return p, flag.name + " must be true or false"
		}
	}
	last := ctx.Request.Header.Peek("Last-Event-ID")
	if p.Reconnect = kind == stream.SSE && len(last) > 0; p.Reconnect && !parsePlace(last, &p) {
		return p, "Last-Event-ID must be the id of an event of this stream"
	}
	return p, ""
}

// parsePlace reads where a client is: a version that it has in full, or <version>:<n> if it has n
// messages of that version. With n = 0 the client has seen that the context was deleted before.
func parsePlace(text []byte, p *stream.Params) (ok bool) {
	p.Resume, p.Skip, p.Closed = true, 0, false
	version, messages, partial := bytes.Cut(text, []byte{':'})
	if p.Version, ok = parseVersion(version); !ok || !partial {
		return ok
	}
	n, ok := parseVersion(messages)
	if !ok || p.Version == 0 || n > math.MaxInt32 {
		return false
	}
	p.Version, p.Skip, p.Closed = p.Version-1, int(n), n == 0
	return true
}

// parseVersion reads a decimal number of at most 48 bits, which is what a version is.
func parseVersion(b []byte) (v uint64, ok bool) {
	if len(b) == 0 || len(b) > 15 {
		return 0, false
	}
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		v = v*10 + uint64(c-'0')
	}
	return v, v < 1<<48
}

// serveEvents answers GET /v1/contexts/{id}/events.
func (s *Server) serveEvents(ctx *fasthttp.RequestCtx, w *work) error {
	return s.openStream(ctx, w, stream.SSE)
}

// serveStream answers GET /v1/contexts/{id}/stream.
func (s *Server) serveStream(ctx *fasthttp.RequestCtx, w *work) error {
	return s.openStream(ctx, w, stream.WebSocket)
}

// answerStream gives the connection to st once the request is answered.
func (s *Server) answerStream(ctx *fasthttp.RequestCtx, st *stream.Stream, kind stream.Kind) error {
	if kind != stream.WebSocket {
		hijack(ctx, func(c net.Conn) {
			if kind == stream.UI {
				st.ServeUI(c)
			} else {
				st.ServeSSE(c)
			}
			s.serveNext(c, st)
		})
		return nil
	}
	// fasthttp would confirm the handshake, and then close the connection without serving st.
	if ctx.Request.ConnectionClose() && websocket.FastHTTPIsWebSocketUpgrade(ctx) {
		st.Release()
		return store.ErrInvalidQuery.New("a WebSocket requires HTTP/1.1; behind nginx, set proxy_http_version 1.1")
	}
	shake := &upgrader
	if st.Deflates() {
		shake = &deflatingUpgrader
	}
	if shake.Upgrade(ctx, st.ServeWebSocket) != nil {
		st.Release()
		return store.ErrInvalidQuery.New("this path requires WebSocket version 13; connect with a WebSocket client, or use /events for Server-Sent Events")
	}
	return nil
}

// upgrader makes the WebSocket handshake.
//
// CheckOrigin accepts all, since checkOrigin has refused pages of other origins.
var upgrader = websocket.FastHTTPUpgrader{
	ReadBufferSize:  upgradeBuffer,
	WriteBufferSize: upgradeBuffer,
	WriteBufferPool: &sync.Pool{}, // the library writes protocol errors only, while it reads
	Subprotocols:    []string{tokenProtocol},
	CheckOrigin:     func(*fasthttp.RequestCtx) bool { return true },
	Error: func(ctx *fasthttp.RequestCtx, _ int, _ error) {
		ctx.Response.Header.Set("Sec-WebSocket-Version", "13")
	},
}

// deflatingUpgrader also agrees to permessage-deflate.
var deflatingUpgrader = func() websocket.FastHTTPUpgrader {
	u := upgrader
	u.EnableCompression = true
	return u
}()

// upgradeBuffer is the size of what a WebSocket client's bytes are read into: they are pongs.
const upgradeBuffer = 256
