package routertest

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/shard/state"
)

// Router is an httpd.Router that knows the leader. Its fields inject faults and count calls.
type Router struct {
	Cluster *Cluster
	Self    int32

	Believes  atomic.Int32 // who it takes for the leader, plus one; 0: the truth
	Forwarded atomic.Int64
	Awaited   atomic.Int64
	Answer    atomic.Int32 // the code that Forward gives instead of doing anything, plus one
	OnAwait   func() bool  // nil: true
	Unsure    atomic.Bool  // what Forward says besides
	Follows   atomic.Bool  // reads may come from this node's replica
	Followed  atomic.Int64
	Lost      atomic.Value // a state.ShardSet

	Streams StreamRoutes

	mu    sync.Mutex
	Again []bool // of each Forward
	Sent  []byte // all requests
}

// LeaderOf returns the number of the node that this one believes to lead a shard.
func (r *Router) LeaderOf(shard uint32) int32 {
	if b := r.Believes.Load(); b != 0 {
		return b - 1
	}
	return r.Cluster.leads(shard)
}

// Local implements httpd.Router.
func (r *Router) Local(shard uint32) bool { return r.LeaderOf(shard) == r.Self }

// Leader implements httpd.Router.
func (r *Router) Leader(shard uint32) uint64 { return uint64(r.LeaderOf(shard) + 1) }

// Forward implements httpd.Router.
func (r *Router) Forward(shard uint32, req, dst []byte, again bool, _ time.Time) (_ []byte, _ state.Code, unsure bool) {
	r.Forwarded.Add(1)
	r.mu.Lock()
	r.Again = append(r.Again, again)
	r.Sent = append(r.Sent, req...)
	r.mu.Unlock()
	if c := r.Answer.Load(); c != 0 {
		return dst, state.Code(c - 1), r.Unsure.Load()
	}
	for range 3 {
		leader := r.LeaderOf(shard)
		switch leader {
		case r.Self:
			return dst, state.CodeNotLeader, r.Unsure.Load()
		case -1:
			return dst, state.CodeUnavailable, r.Unsure.Load()
		}
		answer := AnswerForwarded(r.Cluster.Servers[leader], req)
		if answer[0] == peer.AnswerDone {
			return append(dst, answer[1:]...), state.CodeOK, r.Unsure.Load()
		}
		r.Believes.Store(0)
	}
	return dst, state.CodeUnavailable, r.Unsure.Load()
}

// Follow implements httpd.Router.
func (r *Router) Follow(id []byte, v *state.View) state.Code {
	if !r.Follows.Load() {
		return state.CodeNotLeader
	}
	r.Followed.Add(1)
	return r.Cluster.State.Read(id, v)
}

// Witnesses implements httpd.Router.
func (r *Router) Witnesses(state.ShardSet) func(state.ShardSet) state.Witnesses {
	return func(state.ShardSet) state.Witnesses { return nil }
}

// Await implements httpd.Router.
func (r *Router) Await(uint32, time.Time) bool {
	r.Awaited.Add(1)
	r.Believes.Store(0)
	return r.OnAwait == nil || r.OnAwait()
}

// Stream implements httpd.Router.
func (r *Router) Stream(id []byte) (*state.Context, state.Code) { return r.Streams.local(r, id) }

// Remote implements httpd.Router.
func (r *Router) Remote(id, open []byte) (net.Conn, state.Code) {
	return r.Streams.remote(r, id, open)
}

// ToLeader implements httpd.Router.
func (r *Router) ToLeader(id, open []byte, _ int) (net.Conn, state.Code) {
	leader := r.LeaderOf(state.Of(id))
	if leader < 0 || leader == r.Self {
		return nil, state.CodeUnavailable
	}
	return r.Streams.connect(r.Cluster.Servers[leader], open)
}

// LostShards implements httpd.Router.
func (r *Router) LostShards() state.ShardSet {
	lost, _ := r.Lost.Load().(state.ShardSet)
	return lost
}

// AppendStatus implements httpd.Router.
func (r *Router) AppendStatus(dst []byte) []byte { return append(dst, `{"node":"n1"}`...) }

// Drain implements httpd.Router.
func (r *Router) Drain(name string) error { return drainError(name) }

// Undrain implements httpd.Router.
func (r *Router) Undrain(name string) error { return drainError(name) }

// DrainWarning implements httpd.Router.
func (r *Router) DrainWarning(name string) string {
	if name == "third" {
		return "two copies"
	}
	return ""
}

// drainError names the errors of a cluster by the node that is drained.
func drainError(name string) error {
	switch name {
	case "n1", "third":
		return nil
	case "alone":
		return cluster.ErrTooFew
	case "leaderless":
		return cluster.ErrUnavailable
	}
	return cluster.ErrNoSuchNode
}
