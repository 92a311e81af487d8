package upstream

import (
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
)

// setBody gives r a body that can be collected once it is sent. A transport keeps the request for
// as long as the response streams, and a window is much larger than the rest of a stream. Call
// release when the transport can no longer repeat the request. It reports whether every attempt has
// copied all pieces, so that none can read them again.
func setBody(r *http.Request, pieces [][]byte) (release func() (unused bool)) {
	for _, piece := range pieces {
		r.ContentLength += int64(len(piece))
	}
	var unread atomic.Int64
	if r.ContentLength > 0 {
		r.GetBody = func() (io.ReadCloser, error) {
			unread.Add(r.ContentLength)
			return io.NopCloser(&bodyReader{slices.Clone(pieces), &unread}), nil
		}
		r.Body, _ = r.GetBody()
	}
	return func() bool {
		pieces = nil
		return unread.Load() == 0
	}
}

// bodyReader is the body of one attempt.
type bodyReader struct {
	unsent net.Buffers   // reading drops each piece from it
	unread *atomic.Int64 // bytes, of all attempts
}

// Read implements io.Reader.
func (b *bodyReader) Read(p []byte) (int, error) {
	n, err := b.unsent.Read(p)
	b.unread.Add(int64(-n))
	return n, err
}
