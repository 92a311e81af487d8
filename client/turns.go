package client

import (
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	// turnTime is how long a turn stays open after the read of its messages. Providers' SDKs wait that
	// long for a slow model.
	turnTime = 10 * time.Minute
	// maxTurns bounds each of the two generations of openTurns.
	maxTurns = 20_000
)

// openTurns remembers the conversations whose messages a client has read. A reply to one of them is its own.
type openTurns struct {
	mu sync.Mutex
	// These have the time of the last read, by escaped id. A full newer replaces older.
	newer, older map[string]time.Time
}

// note remembers the conversation of a successful request, if that has read a window or the history.
func (o *openTurns) note(r *Request) {
	id, below := splitContextPath(r.Path)
	hasMessages := below == "context" || below == "tail" || below == "messages"
	isRead := hasMessages && r.method() == http.MethodGet
	if id == "" || !isRead && r.query().Get("window") != "true" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.newer == nil || len(o.newer) >= maxTurns {
		o.older, o.newer = o.newer, map[string]time.Time{}
	}
	o.newer[id] = time.Now()
}

func (o *openTurns) has(id string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	readAt, ok := o.newer[id]
	if !ok {
		readAt, ok = o.older[id]
	}
	return ok && time.Since(readAt) <= turnTime
}

// splitContextPath returns the escaped id in a path, and the route below it. Both are empty for a path
// that names no conversation.
func splitContextPath(path string) (id, below string) {
	path, _, _ = strings.Cut(path, "?")
	rest, ok := strings.CutPrefix(path, contextsPath+"/")
	if !ok {
		return "", ""
	}
	id, below, _ = strings.Cut(rest, "/")
	return id, below
}
