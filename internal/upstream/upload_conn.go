package upstream

import (
	"io"
	"net"
	"sync"
)

// uploadPiece is how much of a body one write takes.
const uploadPiece = 64 << 10

var uploadBuffers = sync.Pool{New: func() any { return new([uploadPiece]byte) }}

// uploadConn copies the bodies of HTTP/1.1 through pooled buffers, where net/http would allocate one for
// each request. Behind TLS it still does.
type uploadConn struct{ net.Conn }

// ReadFrom implements io.ReaderFrom.
func (c uploadConn) ReadFrom(body io.Reader) (int64, error) {
	buffer := uploadBuffers.Get().(*[uploadPiece]byte)
	defer uploadBuffers.Put(buffer)
	return io.CopyBuffer(c.Conn, body, buffer[:])
}
