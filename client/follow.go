package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/fastpaca/context-store/internal/backoff"
	"github.com/fastpaca/context-store/internal/sse"
)

// streamSilence is the time after which a stream counts as broken. The server sends a comment every
// 30 s.
const streamSilence = 90 * time.Second

// follower reads a stream over all its connections.
type follower interface {
	// request returns the request that goes on where the stream is.
	request() Request
	// connected is called when a connection is there.
	connected() error
	// event takes an event and the last id of the stream. errDone ends the stream.
	event(ctx context.Context, id string, data []byte) error
}

// errDone ends a stream without an error: it is complete, or the application has left the loop.
var errDone = errors.New("done")

// follow gives f the events of a stream until that is over. When a connection breaks, it opens
// another one, at another node if there are several. The first has to succeed within the timeout.
func (c *Client) follow(ctx context.Context, f follower) error {
	err := c.followAll(ctx, f)
	if errors.Is(err, errDone) {
		return nil
	}
	return err
}

func (c *Client) followAll(ctx context.Context, f follower) error {
	pauses := 0
	for first := true; ; first = false {
		r := f.request()
		conn, err := c.open(ctx, &r, first)
		if err != nil {
			return err
		}
		events, err := conn.read(ctx, f)
		conn.close()
		var cut *lostError
		switch {
		case ctx.Err() != nil:
			return ended(ctx, nil)
		case !errors.As(err, &cut) || c.NoRetry:
			return err
		case events > 0:
			pauses = 0
		}
		c.node.Add(1)
		select { // so that a node that stops is not asked by all its clients at the same moment
		case <-time.After(rand.N(backoff.Delay(retryPause, retryPauseMax, pauses))):
		case <-ctx.Done():
		}
		pauses++
	}
}

// eventMax bounds an event. The largest have a message of 16 MiB, or the edits of a whole history.
const eventMax = 64 << 20

var errEventTooLong = errors.New("fastpaca: an event is larger than 64 MiB")

// connection is one connection of a stream.
type connection struct {
	node  string
	body  io.ReadCloser
	end   func()
	quiet *time.Timer // ends the connection
	limit time.Duration
}

// open connects a stream. first bounds the time for that.
func (c *Client) open(ctx context.Context, r *Request, first bool) (out *connection, err error) {
	within := ctx
	if _, bounded := ctx.Deadline(); first && !bounded {
		var cancel context.CancelFunc
		within, cancel = context.WithTimeout(ctx, c.timeout())
		defer cancel()
	}
	limit := c.silence
	if limit == 0 {
		limit = streamSilence
	}
	r.Header = http.Header{"Accept": {"text/event-stream"}, "Accept-Encoding": {"identity"}}
	err = c.retry(within, readWork, attempts{}, func(node string, silent silenceLimit) error {
		live, cancel := context.WithCancelCause(ctx)
		end := func() { cancel(errSilent) }
		late := context.AfterFunc(within, end)
		quiet := time.AfterFunc(limit, end)
		resp, err := c.sendStream(live, node, silent, r)
		if err == nil && !late() {
			_ = resp.Body.Close()
			err = &lostError{node: node, err: within.Err(), sent: true}
		}
		if err != nil {
			quiet.Stop()
			end()
			return err
		}
		out = &connection{node: node, body: resp.Body, end: end, quiet: quiet, limit: limit}
		return nil
	})
	return out, err
}

// sendStream sends the request for a stream. It returns errDone if the stream is over.
func (c *Client) sendStream(ctx context.Context, node string, silent silenceLimit, r *Request) (*http.Response, error) {
	resp, err := c.send(ctx, node, silent, r, nil, "")
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusNoContent {
		_ = resp.Body.Close()
		return nil, errDone
	}
	if media := resp.Header.Get("Content-Type"); !strings.HasPrefix(media, "text/event-stream") {
		_ = resp.Body.Close()
		return nil, &lostError{node: node, err: fmt.Errorf("it sent %q instead of events", media)}
	}
	return resp, nil
}

// read gives f the events of the connection until that breaks, and returns how many there were.
func (conn *connection) read(ctx context.Context, f follower) (events int, err error) {
	if err := f.connected(); err != nil {
		return 0, err
	}
	in := sse.NewReader(conn, eventMax)
	for {
		e, err := in.Next()
		if errors.Is(err, sse.ErrTooLong) {
			return events, errEventTooLong
		}
		if err != nil {
			return events, &lostError{node: conn.node, err: err, cut: true}
		}
		if !e.HasData {
			continue
		}
		if err := f.event(ctx, e.ID, e.Data); err != nil {
			return events, err
		}
		events++
	}
}

// Read reads from the connection, and notes that it is alive.
func (conn *connection) Read(p []byte) (int, error) {
	n, err := conn.body.Read(p)
	conn.quiet.Reset(conn.limit)
	return n, err
}

func (conn *connection) close() {
	conn.quiet.Stop()
	conn.end()
	_ = conn.body.Close()
}
