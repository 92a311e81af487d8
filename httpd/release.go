package httpd

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
)

// A balancer of connections, such as a Kubernetes Service, heeds readiness only when a client
// connects. So a node that cannot serve has to end the connections that it has.

// readinessKept is how long a readiness is reused. Computing it looks at every shard, which an
// overloaded node cannot afford for each rejection.
const readinessKept = 10 * time.Millisecond

// readiness is a result of Store.Ready.
type readiness struct {
	ready bool
	at    time.Time
}

// release is the state with which a node lets its clients go while it keeps running.
type release struct {
	readiness atomic.Pointer[readiness]
	begun     atomic.Bool
	finishing atomic.Bool // new model calls are rejected

	mu    sync.Mutex
	conns []*conn // that were open at the first FinishRelease, and have not ended
}

// isLastResponse reports whether a response with this status ends its connection. A ready node
// keeps it after a 503, since new handshakes would add to an overload.
func (s *Server) isLastResponse(status int) bool {
	if s.stopping() || s.release.begun.Load() {
		return true
	}
	return status == fasthttp.StatusServiceUnavailable && !s.wasJustReady()
}

func (s *Server) wasJustReady() bool {
	last := s.release.readiness.Load()
	if last != nil && time.Since(last.at) < readinessKept {
		return last.ready
	}
	ready, _ := s.node.Ready()
	s.release.readiness.Store(&readiness{ready, time.Now()})
	return ready
}

// BeginRelease implements cluster.Clients: each response is the last on its connection.
func (s *Server) BeginRelease() { s.release.begun.Store(true) }

// FinishRelease implements cluster.Clients. It does not wait for connections that are newer than its
// first call: clients that ignore readiness would never let it end.
func (s *Server) FinishRelease() (done bool) {
	r := &s.release
	r.mu.Lock()
	defer r.mu.Unlock()
	first := !r.finishing.Swap(true)
	if first {
		// A new connection looks idle until its request arrives, so only the next call closes any.
		r.conns = s.openConns()
	} else {
		for _, c := range r.conns {
			c.closeIfIdle()
		}
	}
	// Peers and event streams stay until the node's removal. Streamed replies are counted below.
	r.conns = slices.DeleteFunc(r.conns, func(c *conn) bool { return c.direct.Load() || !c.l.has(c) })
	return len(r.conns) == 0 && s.replies.running.Stats().Used == 0
}

// CancelRelease implements cluster.Clients.
func (s *Server) CancelRelease() {
	r := &s.release
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun.Store(false)
	r.finishing.Store(false)
	r.conns = nil
}

func (s *Server) openConns() (conns []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.listeners {
		conns = append(conns, l.openConns()...)
	}
	return conns
}
