package gateway

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// keepAliveAfter is the silence after which a stream gets a filler. Proxies close a connection
// that is silent for 50 or 60 s, and the manual asks them for more than 30 s.
const keepAliveAfter = 25 * time.Second

// defaultReadTimeout is that of the official Python SDKs. The upstream's client ends a silence of
// this length itself, so fillers hide no stalled model from a caller that waits as long.
const defaultReadTimeout = 10 * time.Minute

// A filler carries no event. Neither form suits every client.
const (
	// emptyLines are skipped by programs that parse each line that is not empty, and by those
	// that split the stream at empty lines. A comment would fail the first, and hide the next
	// event from the second.
	emptyLines = "\n\n"
	// commentLine becomes part of the next event. It is for SDKs that take an empty line for an
	// event, and fail to parse its data.
	commentLine = ":\n"
)

// keepAlive fills the silences of a stream, until its last event has been sent. That includes
// the times in which events are held back, such as the commit.
type keepAlive struct {
	// mu guards the other fields, and the body of the response.
	mu        sync.Mutex
	timer     *time.Timer // nil unless it runs
	filler    string
	flushedAt time.Time
	unflushed bool // bytes wait for flush
	// betweenEvents says that the response has begun, and that no event is partly written.
	betweenEvents bool
}

// hasShortReadTimeout reports whether the caller has lowered its SDK's timeout between two reads,
// which each filler would restart. Only the Python SDKs announce one. X-Stainless-Timeout is none:
// in TypeScript it ends with a stream's headers, and in Go it limits the whole request.
func hasShortReadTimeout(header http.Header) bool {
	announced := header.Get(headerReadTimeout)
	if announced == "" {
		return false
	}
	seconds, err := strconv.ParseFloat(announced, 64)
	return err == nil && seconds > 0 && seconds < defaultReadTimeout.Seconds()
}

// startKeepAlive sends fillers until stop is called, unless the operator has turned them off, or
// the caller watches for silence.
func (x *exchange) startKeepAlive() (stop func()) {
	if x.NoKeepAlive || hasShortReadTimeout(x.request.Header) {
		return func() {}
	}
	k := &x.keepAlive
	k.mu.Lock()
	defer k.mu.Unlock()
	k.filler = emptyLines
	// OpenAI's Go SDK fails on any empty line in versions such as 1.12.
	if x.request.Header.Get("X-Stainless-Lang") == "go" {
		k.filler = commentLine
	}
	k.flushedAt = time.Now()
	k.timer = time.AfterFunc(keepAliveAfter, func() { k.fill(x.w) })
	return k.stop
}

// noteEventID is for a provider that gives its events ids. From the first id on, OpenAI's Python
// SDK takes each empty line for an event.
func (k *keepAlive) noteEventID() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.filler = commentLine
}

// fill sends a filler if the stream has been silent, and sets the timer again.
func (k *keepAlive) fill(w http.ResponseWriter) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.timer == nil { // stop got the lock first
		return
	}
	left := keepAliveAfter - time.Since(k.flushedAt)
	if left > 0 {
		k.timer.Reset(left)
		return
	}
	if k.betweenEvents {
		_, _ = io.WriteString(w, k.filler) // the next event gets the same error
		w.(http.Flusher).Flush()
	}
	k.timer.Reset(keepAliveAfter)
}

func (k *keepAlive) stop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.timer.Stop()
	k.timer = nil
}

// write adds to the body of the response. endsEvent says that a filler may follow.
func (k *keepAlive) write(w http.ResponseWriter, p []byte, endsEvent bool) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.betweenEvents = endsEvent
	k.unflushed = k.unflushed || len(p) > 0
	return w.Write(p)
}

// flush sends what has been written. That ends a silence, unless it is nothing, as for an event
// that is held back.
func (k *keepAlive) flush(w http.ResponseWriter) {
	k.mu.Lock()
	defer k.mu.Unlock()
	w.(http.Flusher).Flush()
	if k.unflushed {
		k.unflushed = false
		k.flushedAt = time.Now()
	}
}

// opaqueWriter sends each write to the client at once. It parses nothing, so a write may end
// within an event.
type opaqueWriter struct {
	x    *exchange
	tail []byte // the last bytes of the body
}

// eventEnds are the end of a line and an empty line. "\r\n\r\n" ends with the second one.
var eventEnds = [...]string{"\n\n", "\n\r\n", "\r\r"}

// tailBytes is the length of the longest of eventEnds.
const tailBytes = 3

// Write implements io.Writer.
func (o *opaqueWriter) Write(p []byte) (int, error) {
	o.tail = append(o.tail, p[max(0, len(p)-tailBytes):]...)
	o.tail = append(o.tail[:0], o.tail[max(0, len(o.tail)-tailBytes):]...)
	defer o.x.keepAlive.flush(o.x.w)
	return o.x.keepAlive.write(o.x.w, p, endsEvent(o.tail))
}

// endsEvent reports whether a stream with these last bytes is between two events.
func endsEvent(tail []byte) bool {
	for _, end := range eventEnds {
		if bytes.HasSuffix(tail, []byte(end)) {
			return true
		}
	}
	return false
}
