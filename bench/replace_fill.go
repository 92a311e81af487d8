package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	storedPrefix   = "stored"
	storedMessages = 60 // in each conversation: ten exchanges, about 63 KB
	// storedTexts is the number of distinct texts of each kind. They add up to about 50 MB, so that
	// a compressor rarely sees one twice.
	storedTexts = 16384
	fillConns   = 16
	// fillTimeout bounds the retries of one conversation while the server sheds load.
	fillTimeout = 2 * time.Minute
)

// filler writes conversations. Each is one request with token counts, the fastest way to load a
// store.
type filler struct {
	*bench
	agent *agent
	pool  *http.Client

	count    int          // conversations written
	bytes    atomic.Int64 // of their messages, as sent
	rejected atomic.Int64 // requests that got 503 and were retried
}

func newFiller(b *bench) (*filler, error) {
	a, err := newAgentOf(storedTexts, "net", "net/http", "runtime", "go/types")
	pool := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: fillConns}}
	return &filler{bench: b, agent: a, pool: pool}, err
}

// grow writes conversations through all nodes of s until there are total.
func (f *filler) grow(s *server, total int) error {
	ctx, cancel := context.WithCancelCause(f.ctx)
	defer cancel(nil)
	var next atomic.Int64
	next.Store(int64(f.count))
	var workers sync.WaitGroup
	for w := range fillConns {
		node := s.nodes()[w%len(s.nodes())]
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < total && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := f.write(ctx, node, i); err != nil {
					cancel(f.explain(node, err))
				}
				if i%1000 == 0 {
					f.prog.Note("%d of %d conversations", i, total)
				}
			}
		})
	}
	workers.Wait()
	f.count = total
	return context.Cause(ctx)
}

// conversation returns the request body that creates conversation i, and the size of its messages.
func (f *filler) conversation(i int) (body []byte, size int) {
	const bytesPerToken, perUser = 4, 50
	body = fmt.Appendf(make([]byte, 0, 96<<10), `{"context":{"token_budget":100000,"policy":{"strategy":"budget"},`+
		`"metadata":{"user":"u%d"}},"messages":[`, i/perUser)
	head := len(body)
	for step, n := 0, 0; n < storedMessages; step++ {
		messages := f.agent.step(i, step)
		for _, m := range messages[:min(len(messages), storedMessages-n)] {
			body = fmt.Appendf(append(body, m[:len(m)-1]...), `,"token_count":%d},`, len(m)/bytesPerToken)
			n++
		}
	}
	return append(body[:len(body)-1], "]}"...), len(body) - head - storedMessages
}

// write stores conversation i.
func (f *filler) write(ctx context.Context, s *server, i int) error {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	body, size := f.conversation(i)
	url := "http://" + s.Addr.String() + messagesPath(contextID(storedPrefix, i)) + "?create=true"
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Idempotency-Key", "fill")
		resp, err := f.pool.Do(req)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close() // it has been read
		switch {
		case err != nil:
			return err
		case resp.StatusCode < http.StatusMultipleChoices:
			f.bytes.Add(int64(size))
			return nil
		case resp.StatusCode != http.StatusServiceUnavailable || sleep(ctx, 100*time.Millisecond) != nil:
			return fmt.Errorf("conversation %d: %s: %.400s", i, resp.Status, text)
		}
		f.rejected.Add(1)
	}
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
