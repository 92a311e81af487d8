package upstream

import (
	"io"
	"net/http"
)

// setBody gives r a body that can be collected once it is sent. A transport keeps the request for
// as long as the response streams, and a window is much larger than the rest of a stream. Call
// release when the transport can no longer repeat the request.
func setBody(r *http.Request, body []byte) (release func()) {
	if len(body) > 0 {
		r.ContentLength = int64(len(body))
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(&unsent{body}), nil }
		r.Body, _ = r.GetBody()
	}
	return func() { body = nil }
}

// unsent is the rest of a request body.
type unsent struct{ rest []byte }

// Read implements io.Reader.
func (u *unsent) Read(p []byte) (int, error) {
	n := copy(p, u.rest)
	if u.rest = u.rest[n:]; len(u.rest) > 0 {
		return n, nil
	}
	u.rest = nil
	return n, io.EOF
}
