package httpd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/httpd/stream"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/internal/sock"
)

// featureWriter is the http.ResponseWriter of a feature handler. It buffers the response until the
// handler returns or calls Flush.
type featureWriter struct {
	header http.Header
	status int
	body   []byte

	request, window quota.Share        // belong to the handler
	call            *feature.ModelCall // likewise; nil outside the gateway

	life    context.Context
	flushed chan struct{}     // closed by the first Flush
	conn    chan *flushTarget // then receives the target, unless life ends first
	target  *flushTarget
	// The head at the first Flush. The handler may change its own afterwards.
	sentStatus int
	sentHeader http.Header
	flushes    bool  // Flush has been called
	broken     error // why the client gets nothing more

	// reserve asks serveFeature for the slot of a stream, and reserved has the result.
	reserve  chan struct{}
	reserved chan error
	slot     *stream.Stream // belongs to serveFeature

	done chan struct{} // closed when the handler has returned err
	err  error
}

func newFeatureWriter(life context.Context) *featureWriter {
	return &featureWriter{
		header: http.Header{}, status: http.StatusOK, life: life,
		flushed: make(chan struct{}), conn: make(chan *flushTarget), done: make(chan struct{}),
		reserve: make(chan struct{}), reserved: make(chan error, 1),
	}
}

// Header implements http.ResponseWriter.
func (f *featureWriter) Header() http.Header { return f.header }

// WriteHeader implements http.ResponseWriter.
func (f *featureWriter) WriteHeader(status int) { f.status = status }

// Write implements http.ResponseWriter.
func (f *featureWriter) Write(p []byte) (n int, err error) {
	switch {
	case f.broken != nil:
	case f.target == nil:
		f.body, n = append(f.body, p...), len(p)
	default:
		n, f.broken = f.target.Write(p)
	}
	return n, f.broken
}

// KeepOfRequest says how many bytes of its request the handler of a model call still holds.
func (f *featureWriter) KeepOfRequest(bytes int) { f.request.Set(callCost(bytes)) }

// ReleaseWindow says that the handler no longer holds the window of its turn.
func (f *featureWriter) ReleaseWindow() { f.window.Release() }

// errNoStream is the result of ReserveStream if all slots are in use.
var errNoStream = errors.New("no room for a stream")

// ReserveStream takes the slot that the first Flush would take, so that a handler can find out
// before it does costly work. The handler returns the error.
func (f *featureWriter) ReserveStream() error {
	f.reserve <- struct{}{}
	return <-f.reserved
}

// holdStream takes the slot of f's stream, unless it has one. cancel ends the handler's context.
func (s *Server) holdStream(ctx *fasthttp.RequestCtx, w *work, f *featureWriter, cancel func()) error {
	if f.slot == nil {
		client := s.clientOf(ctx)
		client.Share = s.streamShare(w)
		kind := stream.SSE
		if w.generates() {
			kind = stream.Model
		}
		f.slot = s.streams.Hold(kind, client, cancel)
	}
	if f.slot == nil {
		return errNoStream
	}
	return nil
}

// Flush implements http.Flusher.
func (f *featureWriter) Flush() {
	if !f.flushes {
		f.flushes = true
		f.sentStatus, f.sentHeader = f.status, f.header.Clone()
		close(f.flushed)
		select {
		case f.target = <-f.conn:
			_, _ = f.Write(f.body) // an error stays in f.broken
		case <-f.life.Done():
			f.broken = f.life.Err()
		}
	}
	if f.broken == nil {
		f.broken = f.target.buffer.Flush()
	}
}

// copyTo makes the buffered response that of ctx.
func (f *featureWriter) copyTo(ctx *fasthttp.RequestCtx) {
	ctx.Response.SetStatusCode(f.status)
	for name, values := range f.header {
		for _, value := range values {
			ctx.Response.Header.Add(name, value)
		}
	}
	endBody(ctx, f.body)
}

// streamFeature connects a handler that waits in its first Flush to the client. cancel ends the
// handler's context.
func (s *Server) streamFeature(ctx *fasthttp.RequestCtx, w *work, f *featureWriter, cancel func()) error {
	if s.holdStream(ctx, w, f, cancel) != nil {
		cancel()
		<-f.done
		return s.noStream(w)
	}
	client, slot := s.clientOf(ctx), f.slot
	generates := w.operation.feature.Generates
	if !generates { // a reply that has begun may outlast its token
		s.bind(w, slot)
	}
	ctx.Response.SetStatusCode(f.sentStatus) // for the audit log
	status, header := f.sentStatus, f.sentHeader
	header.Set("Cache-Control", "no-store")
	header.Del("Content-Length")
	if client.Chunked {
		// With Connection: close, Node's fetch would not notice an incomplete body.
		header.Set("Transfer-Encoding", "chunked")
	} else {
		header.Set("Connection", "close")
	}
	record := sync.OnceFunc(s.recordLater(w, f, ctx.Time()))
	lost := time.AfterFunc(stream.OpenGrace, func() {
		slot.Release() // which cancels the handler
		record()
	})
	accepted, _ := ctx.Conn().(*conn)
	hijack(ctx, func(c net.Conn) {
		lost.Stop()
		defer cancel()
		slot.ServeHeld(c, func() (last []byte) {
			t := &flushTarget{buffer: bufio.NewWriter(timedWriter{c, accepted, s.cfg.WriteTimeout}), chunked: client.Chunked}
			fmt.Fprintf(t.buffer, "HTTP/1.1 %d %s\r\n%s", status, http.StatusText(status), client.Head)
			_ = header.Write(t.buffer) // the buffer keeps the error for Flush
			t.buffer.WriteString("\r\n")
			select {
			case f.conn <- t:
			case <-f.done:
			}
			<-f.done
			record()
			// Without the last chunk, the client sees that the response is incomplete.
			if f.Flush(); client.Chunked && f.err == nil && f.broken == nil && (generates || f.life.Err() == nil) {
				c.SetWriteDeadline(time.Now().Add(s.cfg.WriteTimeout))
				return []byte("0\r\n\r\n")
			}
			return nil
		})
		s.serveNext(c, slot)
	})
	return nil
}

// disconnected reports whether the client has closed a connection. It consumes no bytes.
func disconnected(c net.Conn) (closed bool) {
	for {
		inner, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		c = inner.NetConn()
	}
	if sniffed, ok := c.(interface{ Socket() net.Conn }); ok { // of a listener with TLS
		c = sniffed.Socket()
	}
	if inMemory, ok := c.(interface{ PeerClosed() bool }); ok {
		return inMemory.PeerClosed()
	}
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { closed = sock.PeerClosed(fd) })
	}
	return closed || err != nil
}
