package feature

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/fastpaca/context-store/client"
)

// Body is the body of a request or response within the process. A reader that knows the type takes
// the bytes without a copy, and must not change them.
type Body struct {
	bytes.Reader
	Bytes []byte
	// OnClose may be nil.
	OnClose func()
}

// NewBody returns a Body with these bytes.
func NewBody(b []byte) *Body {
	body := &Body{Bytes: b}
	body.Reset(b)
	return body
}

// Close implements io.Closer.
func (b *Body) Close() error {
	if b.OnClose != nil {
		b.OnClose()
	}
	return nil
}

// ReadBody returns all of a body that nobody has read from, and closes it.
func ReadBody(r io.ReadCloser) ([]byte, error) {
	defer r.Close()
	if body, ok := r.(*Body); ok {
		return body.Bytes, nil
	}
	return io.ReadAll(r)
}

// Exchange is Call for large or frequent calls through a handler's client. It goes straight to the
// in-process transport, so it copies neither body, and has no timers and no retries.
func Exchange(ctx context.Context, store *client.Client, method, path string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, path, NewBody(body))
	if err != nil {
		return nil, err
	}
	response, err := store.HTTPClient.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if body, err = ReadBody(response.Body); err != nil || response.StatusCode/100 == 2 {
		return body, err
	}
	rejected := &client.Error{Status: response.StatusCode}
	if err := json.Unmarshal(body, rejected); err != nil {
		return nil, err
	}
	return nil, rejected
}
