package upstream

import (
	"io"
	"net"
	"net/http"
	"slices"
)

// setBody gives r a body that can be collected once it is sent. A transport keeps the request for
// as long as the response streams, and a window is much larger than the rest of a stream. Call
// release when the transport can no longer repeat the request.
func setBody(r *http.Request, pieces [][]byte) (release func()) {
	for _, piece := range pieces {
		r.ContentLength += int64(len(piece))
	}
	if r.ContentLength > 0 {
		r.GetBody = func() (io.ReadCloser, error) {
			// Reading drops each piece from the slice.
			unsent := net.Buffers(slices.Clone(pieces))
			return io.NopCloser(&unsent), nil
		}
		r.Body, _ = r.GetBody()
	}
	return func() { pieces = nil }
}
