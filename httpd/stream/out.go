package stream

import (
	"errors"
	"net"
	"os"
	"time"
)

// outlet writes to the connection of a stream in bounded time.
//
// The difficulty is the last frame. A client that stalls and then reads again shall find whole
// frames, and then a close frame that says slow_consumer. But its socket is full: there is no room
// for a close frame, and perhaps half a frame has been written. So a stream begins with a small
// send buffer. When the client is given up, the buffer is enlarged, which the kernel allows at any
// time. That makes room for the rest of the frame, which is short (wsFragment), and the close
// frame. The kernel delivers both.
//
//	[ ... sent, unread ... | ... frame, cut | rest of the frame | close 1008 ]
//	                         SO_SNDBUF before ^                   ^ room made at the end
//
// A TLS connection takes no more writes after one that timed out, and a test's pipe has no send
// buffer. Both are closed without a close frame.
type outlet struct {
	conn   net.Conn
	raw    net.Conn // the socket below conn, for its options
	buffer int      // SO_SNDBUF at the beginning
	stall  time.Duration
	slice  time.Duration // time between two calls of blocked
	quick  tryWriter     // nil if conn has none
}

// tryWriter is a connection that can write without waiting, and so without a deadline.
type tryWriter interface {
	TryWrite(p []byte) (sent int)
}

// outletReserve is how much the send buffer grows for the last frames: the rest of a fragment, with
// the kernel's overhead for small segments, and a close frame.
const outletReserve = 2 * wsFragment

// farewell bounds the write of the last bytes, and the wait for the client to close its side.
const farewell = time.Second

func (o *outlet) open(conn net.Conn, opt *Options) {
	o.conn, o.raw = conn, unwrap(conn)
	if hijacked, ok := conn.(interface{ UnsafeConn() net.Conn }); ok {
		o.quick, _ = hijacked.UnsafeConn().(tryWriter)
	}
	o.buffer, o.stall = opt.SendBuffer, opt.StallTimeout
	o.slice = max(min(o.stall/4, time.Second), time.Millisecond)
	if t, ok := o.raw.(interface{ SetWriteBuffer(int) error }); ok {
		t.SetWriteBuffer(o.buffer) // best effort: without it the last frame may not fit
	}
}

// write writes p. It returns how much of p was written, and causeNone if that is all. A client that
// takes some bytes now and then has six times the stall for each batchBytes bytes (546 bytes a
// second by default). While the write is blocked, it calls blocked again and again, which may end
// it with a cause of its own.
func (o *outlet) write(p []byte, blocked func() cause) (written int, c cause) {
	if o.quick != nil { // an event nearly always fits into the socket
		written = o.quick.TryWrite(p)
		if written == len(p) {
			return written, causeNone
		}
	}
	var began, moved time.Time
	patience := 6 * o.stall * time.Duration(1+len(p)/batchBytes)
	for {
		o.conn.SetWriteDeadline(time.Now().Add(o.slice))
		n, err := o.conn.Write(p[written:])
		written += n
		if err == nil {
			o.conn.SetWriteDeadline(time.Time{}) // TryWrite would fail once it has passed
			return written, causeNone
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, causeGone
		}
		now := time.Now()
		if began.IsZero() {
			began, moved = now.Add(-o.slice), now.Add(-o.slice)
		}
		if n > 0 {
			moved = now
		}
		if c := blocked(); c != causeNone {
			return written, c
		}
		if now.Sub(moved) >= o.stall || now.Sub(began) >= patience {
			return written, causeSlow
		}
	}
}

// last writes the last bytes of a stream and sends FIN. It returns false if the kernel did not take
// them within farewell.
func (o *outlet) last(p []byte) bool {
	if t, ok := o.raw.(interface{ SetWriteBuffer(int) error }); ok {
		t.SetWriteBuffer(o.buffer + outletReserve)
	}
	if len(p) > 0 {
		o.conn.SetWriteDeadline(time.Now().Add(farewell))
		if _, err := o.conn.Write(p); err != nil {
			return false
		}
	}
	// Close only our side. If the whole socket were closed while bytes of the client are unread,
	// the kernel would send RST and throw away the bytes on their way to the client.
	if t, ok := o.raw.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite() == nil
	}
	return true
}

// next writes the last bytes of a stream whose connection goes on with the client's next request.
func (o *outlet) next(p []byte) bool {
	if t, ok := o.raw.(interface{ SetWriteBuffer(int) error }); ok {
		t.SetWriteBuffer(nextBuffer)
	}
	setUserTimeout(o.raw, 0)
	o.conn.SetWriteDeadline(time.Now().Add(farewell))
	_, err := o.conn.Write(p)
	return err == nil
}

// nextBuffer is the send buffer of a connection after its stream. The kernel does not choose a size
// any more, once it was told one.
const nextBuffer = 1 << 20

// unwrap returns the socket below conn's wrappers, which knows socket options.
func unwrap(conn net.Conn) net.Conn {
	for {
		switch c := conn.(type) {
		case interface{ UnsafeConn() net.Conn }: // of fasthttp, hijacked
			conn = c.UnsafeConn()
		case interface{ NetConn() net.Conn }: // of our listener, of crypto/tls
			conn = c.NetConn()
		default:
			return conn
		}
	}
}
