package feature

import (
	"bytes"
	"io"
)

// Body is the body of a handler's request. A reader that knows the type takes
// the bytes without a copy, and must not change them.
type Body struct {
	bytes.Reader
	Bytes []byte
}

// NewBody returns a Body with these bytes.
func NewBody(b []byte) *Body {
	body := &Body{Bytes: b}
	body.Reset(b)
	return body
}

// Close implements io.Closer.
func (b *Body) Close() error { return nil }

// ReadBody returns all of a body that nobody has read from, and closes it.
func ReadBody(r io.ReadCloser) ([]byte, error) {
	defer r.Close()
	if body, ok := r.(*Body); ok {
		return body.Bytes, nil
	}
	return io.ReadAll(r)
}
