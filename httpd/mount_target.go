package httpd

import (
	"bufio"
	"net"
	"strconv"
	"time"
)

// flushTarget is the connection of a streaming response.
type flushTarget struct {
	buffer  *bufio.Writer
	chunked bool // the client speaks HTTP/1.1
}

// Write adds to the body. httputil's chunked writer would allocate for most tokens of a reply.
func (t *flushTarget) Write(p []byte) (int, error) {
	if !t.chunked || len(p) == 0 { // an empty chunk would end the body
		return t.buffer.Write(p)
	}
	// The buffer keeps its first error.
	t.buffer.Write(strconv.AppendInt(t.buffer.AvailableBuffer(), int64(len(p)), 16))
	t.buffer.WriteString("\r\n")
	n, _ := t.buffer.Write(p)
	_, err := t.buffer.WriteString("\r\n")
	return n, err
}

// timedWriter gives each write to a connection a timeout.
type timedWriter struct {
	conn     net.Conn
	accepted *conn // below conn; nil for an in-process call
	timeout  time.Duration
}

// Write implements io.Writer.
func (w timedWriter) Write(p []byte) (int, error) {
	sent := 0
	// A token nearly always fits into the socket, and then needs no deadline.
	if w.accepted != nil {
		sent = w.accepted.TryWrite(p)
	}
	if sent == len(p) {
		return sent, nil
	}
	w.conn.SetWriteDeadline(time.Now().Add(w.timeout))
	n, err := w.conn.Write(p[sent:])
	return sent + n, err
}

// TryWrite writes what the socket accepts at once, which is nothing with TLS. An error shows in the
// Write of the rest.
func (c *conn) TryWrite(p []byte) (sent int) {
	if c.quick.sock == nil {
		return 0
	}
	sent = c.quick.sock.tryWrite(p[:min(len(p), movePiece)])
	if !c.peer.Load() {
		c.l.s.metrics.bytesOut.Add(sent)
	}
	return sent
}
