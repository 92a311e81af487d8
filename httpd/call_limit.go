package httpd

import (
	"fmt"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/store"
)

// How many model calls a node has in flight. A call lasts seconds or minutes, and holds some memory
// and its client's connection. It also holds one to the provider, unless HTTP/2 lets calls share that.
//
// Each call borrows its memory from the node, so a node with many contexts accepts fewer than its limit.
// What a call needs of connections and descriptors is less certain. Below leastCalls, a guess would reject
// calls that the node can serve, so only descriptors that are sure to be missing lower the limit.

const (
	// leastCalls is the limit of a node whose connections would give it fewer, or whose memory is unknown.
	leastCalls = 4096
	// callMemory is what a stream takes beside its messages: the stacks of its goroutines, the buffers
	// of its two connections, and their share of garbage.
	callMemory = 160 << 10
	// Calls beyond leastCalls leave 1/spareShare of the file descriptors to other clients.
	spareShare = 8
	// ownDescriptors are for the node itself: for its log, its snapshots and its peers.
	ownDescriptors = 32
	// spareDescriptors are never for calls: those, and a few for other clients, such as those that append.
	spareDescriptors = ownDescriptors + 16
)

// manyCalls starts the message of callLimit.reached.
const manyCalls = "this caller has as many model calls in flight as the node allows"

var errNoDescriptors = store.ErrOverloaded.New("this node has too few file descriptors left for a model call; " +
	"retry after a pause, close idle connections, or raise the node's limit of open files")

var errNoCallMemory = store.ErrOverloaded.New("this node's conversations and model calls fill its memory, and nothing was done; " +
	"retry after a pause, add nodes, or raise the node's " + byMemory.setting)

// callSlot is what a model call holds, beside the room for its messages. The zero value holds nothing.
type callSlot struct {
	place quota.Share // in replies.running
	repay func()      // returns its callMemory
}

// borrowFor takes the memory of a call, and reports whether the node had it.
func (s *Server) borrowFor(slot *callSlot) (ok bool) {
	if s.cfg.Lend == nil {
		return true
	}
	slot.repay, ok = s.cfg.Lend(callMemory)
	return ok
}

// Release empties the slot.
func (s *callSlot) Release() {
	if s.repay != nil {
		s.repay()
		s.repay = nil
	}
	s.place.Release()
}

// callBound is the resource that sets a callLimit.
type callBound struct {
	label   string // in the metric
	setting string // that the operator can raise
}

var (
	byMemory      = callBound{"memory", "memory, or FASTPACA_MEMORY_LIMIT_BYTES if that is set"}
	byConnections = callBound{"connections", "FASTPACA_MAX_CONNECTIONS"}
	byDescriptors = callBound{"file_descriptors", "limit of open files"}
)

// callLimit bounds the requests that wait for a model on one node.
type callLimit struct {
	calls   int64
	bound   callBound
	reached error // for a caller that has its share
}

// callLimit returns the limit for a node of this size.
func (c *Config) callLimit() callLimit {
	calls, bound := c.Memory.Calls()/callMemory, byMemory
	if c.Memory.Calls() == 0 {
		calls = leastCalls
	}
	connections := max(int64(c.MaxConns/2), leastCalls)
	if connections < calls {
		calls, bound = connections, byConnections
	}
	if c.Descriptors != nil {
		allowed := c.callsByDescriptors()
		if allowed < calls {
			calls, bound = allowed, byDescriptors
		}
	}
	message := fmt.Sprintf("%s, at most 7/8 of %d; retry after a pause, add nodes, or raise the node's %s", manyCalls, calls, bound.setting)
	return callLimit{calls: calls, bound: bound, reached: store.ErrOverloaded.New(message)}
}

// callsByDescriptors returns the limit that the file descriptors allow.
func (c *Config) callsByDescriptors() int64 {
	all := c.Descriptors()
	calls := max((all-all/spareShare)/2, leastCalls)
	if !c.countsDescriptors() {
		return calls
	}
	pairs := max(all-spareDescriptors, 2) / 2
	// One caller gets 7/8 of the limit, and so every pair. lacksDescriptors stops further callers.
	return min(calls, (pairs*8+6)/7)
}

// countsDescriptors reports whether the node knows how many descriptors its calls take.
func (c *Config) countsDescriptors() bool { return c.Descriptors != nil && c.ConnectionPerCall }

// lacksDescriptors reports whether the calls in flight are too many, although callLimit allows them:
// other clients may hold the descriptors, or the store has more files than at its start.
func (s *Server) lacksDescriptors() bool {
	if !s.cfg.countsDescriptors() {
		return false
	}
	used := s.metrics.connections.Load() + s.replies.running.Stats().Used
	return used > s.cfg.Descriptors()-spareDescriptors
}

// callsNeedDescriptors reports whether new connections have to wait. A burst of them must not take the
// descriptors with which admitted calls reach their provider and store their replies.
func (s *Server) callsNeedDescriptors() bool {
	calls := s.replies.running.Stats().Used
	if !s.cfg.countsDescriptors() || calls == 0 {
		return false
	}
	return s.metrics.connections.Load()+calls >= s.cfg.Descriptors()-ownDescriptors
}

// writeMetrics writes the calls in flight and their limit.
func (r *replies) writeMetrics(w *ops.MetricsWriter) {
	w.Gauge("fastpaca_gateway_requests_in_flight", "Requests to the gateway that have not ended, streams included.", float64(r.running.Stats().Used))
	w.Gauge(`fastpaca_gateway_requests_limit{bound="`+r.limit.bound.label+`"}`,
		"The limit of fastpaca_gateway_requests_in_flight. bound is the resource that sets it: memory, connections or file_descriptors.",
		float64(r.limit.calls))
}
