package streams

import (
	"context"

	coder "github.com/coder/websocket"
	gorilla "github.com/gorilla/websocket"
)

func dialGorilla(ctx context.Context, url string) (read func() ([]byte, error), hangUp func(), err error) {
	d := gorilla.Dialer{EnableCompression: true}
	c, _, err := d.DialContext(ctx, url, nil)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	read = func() ([]byte, error) {
		_, text, err := c.ReadMessage()
		return text, err
	}
	return read, func() { stop(); _ = c.Close() }, nil
}

func dialCoder(ctx context.Context, url string) (read func() ([]byte, error), hangUp func(), err error) {
	c, _, err := coder.Dial(ctx, url, &coder.DialOptions{CompressionMode: coder.CompressionContextTakeover})
	if err != nil {
		return nil, nil, err
	}
	read = func() ([]byte, error) {
		_, text, err := c.Read(ctx)
		return text, err
	}
	return read, func() { _ = c.CloseNow() }, nil
}
