package route

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

const self = 1

var (
	chat  = []byte("chat")
	group = state.Of(chat)
)

// script stands in for the shards and the peers of node 1. At first, nodes 1 to 3 of five have all
// replicas, and node 2 leads.
type script struct {
	placement place.Map
	view      steer.View
	down      []uint64
	joining   bool
	removed   bool
	stop      context.CancelFunc

	leaders [place.Group + 1]uint64
	asks    [2]uint64
	applied uint64
	lives   uint64
	expired bool
	load    func() (*state.Context, state.Code)
	barrier state.Code

	respond responder
	mu      sync.Mutex
	calls   []call
}

type call struct {
	to       uint64
	kind     uint8
	request  []byte
	timeout  time.Duration
	obsolete func(uint64) bool
}

type responder func(call) ([]byte, error)

// scripted runs a test in fake time.
func scripted(t *testing.T, test func(t *testing.T, r *Router, s *script)) {
	synctest.Test(t, func(t *testing.T) {
		life, stop := context.WithCancel(t.Context())
		defer stop()
		s := &script{stop: stop, asks: [2]uint64{2}, respond: points(0)}
		s.load = func() (*state.Context, state.Code) { return nil, state.CodeNotFound }
		for id := range uint64(5) {
			s.placement.Nodes = append(s.placement.Nodes, place.Node{ID: id + 1, State: place.Active})
		}
		for g := range place.Shards {
			s.placement.Replicas[g] = []uint64{1, 2, 3}
			s.leaders[g] = 2
		}
		test(t, New(Env{
			Peers: s, Member: s.member, Life: life, Now: time.Now,
			Removed: func() bool { return s.removed },
			Pause:   func(_ <-chan struct{}, d time.Duration) { time.Sleep(d) },
		}), s)
	})
}

func (s *script) member() *Member {
	if s.joining {
		return nil
	}
	return &Member{
		ID: self, Shards: s,
		Map:  func() *place.Map { return &s.placement },
		View: func() *steer.View { return &s.view },
	}
}

// moveAway leaves this node without a replica of the group.
func (s *script) moveAway() {
	s.placement.Replicas[group] = []uint64{2, 3, 4}
	s.leaders[group] = 0
}

func (s *script) makeUnfit(id uint64) {
	s.view.Unfit = append(s.view.Unfit, steer.UnfitNode{ID: id, Fitness: steer.Fitness{Reason: steer.SlowDisk}})
}

// called returns the nodes that were called since the last time.
func (s *script) called() (nodes []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.calls {
		nodes = append(nodes, c.to)
	}
	s.calls = nil
	return nodes
}

func (s *script) Leader(g uint32) (uint64, uint64)    { return s.leaders[g], 1 }
func (s *script) LeaderChanged() <-chan struct{}      { return nil }
func (s *script) Follows(g uint32) bool               { return slices.Contains(s.placement.Set(g), self) }
func (s *script) Barrier(uint32) (uint64, state.Code) { return s.applied, s.barrier }
func (s *script) Asks(uint32) [2]uint64               { return s.asks }
func (s *script) Lives(uint32) uint64                 { return s.lives }
func (s *script) Overdue([]byte) bool                 { return s.expired }

func (s *script) LoadReplica([]byte, state.Extent) (*state.Context, state.Code) { return s.load() }

// termOf differs between groups, so that a test notices a read point of the wrong one.
func termOf(g uint32) uint64 { return uint64(g) + 100 }

func (s *script) ReadPoint(g uint32, from uint64) shard.ReadPoint {
	switch {
	case !s.Follows(g):
		return shard.ReadPoint{}
	case s.leaders[g] != self:
		return shard.ReadPoint{Term: termOf(g), Index: shard.Follows}
	case from == self || !slices.Contains(s.placement.Set(g), from):
		return shard.ReadPoint{}
	}
	return shard.ReadPoint{Term: termOf(g), Index: s.applied}
}

func (s *script) CatchUp(g uint32, by uint64, p shard.ReadPoint, timeout time.Duration) state.Code {
	if p.Term != termOf(g) || !slices.Contains(s.asks[:], by) {
		return state.CodeNotLeader
	}
	if p.Index > s.applied {
		time.Sleep(timeout)
		return state.CodeUnavailable
	}
	return state.CodeOK
}

func (s *script) Alive(id uint64) bool { return id != self && !slices.Contains(s.down, id) }
func (s *script) Flush()               {}

func (s *script) Call(to uint64, kind uint8, req, dst []byte, timeout time.Duration) ([]byte, error) {
	return s.CallUnless(to, kind, req, dst, timeout, nil)
}

func (s *script) CallUnless(to uint64, kind uint8, req, dst []byte, timeout time.Duration, obsolete func(uint64) bool) ([]byte, error) {
	c := call{to, kind, slices.Clone(req), timeout, obsolete}
	s.mu.Lock()
	s.calls = append(s.calls, c)
	s.mu.Unlock()
	response, err := s.respond(c)
	return append(dst, response...), err
}

func (s *script) CallLater(to uint64, kind uint8, req []byte, timeout time.Duration, done func([]byte, error)) error {
	if !s.Alive(to) {
		return peer.ErrNotSent
	}
	done(s.Call(to, kind, req, nil, timeout))
	return nil
}

func (s *script) OpenStream(to uint64, open []byte) (net.Conn, error) {
	_, err := s.Call(to, 0, open, nil, 0)
	return nil, err
}

func returns(response ...byte) responder {
	return func(call) ([]byte, error) { return response, nil }
}

func fails(err error) responder {
	return func(call) ([]byte, error) { return nil, err }
}

func silent(c call) ([]byte, error) {
	time.Sleep(c.timeout)
	return nil, peer.ErrTimeout
}

// points responds to KindReadPoints with the same index in each group.
func points(index uint64) responder {
	return func(c call) (response []byte, err error) {
		for g := range slices.Chunk(c.request, 2) {
			response = binary.LittleEndian.AppendUint64(response, termOf(uint32(binary.LittleEndian.Uint16(g))))
			response = binary.LittleEndian.AppendUint64(response, index)
		}
		return response, nil
	}
}

// inTurn uses each responder once, and then keeps the last.
func inTurn(responders ...responder) responder {
	return func(c call) ([]byte, error) {
		next := responders[0]
		if len(responders) > 1 {
			responders = responders[1:]
		}
		return next(c)
	}
}
