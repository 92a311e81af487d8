package cluster

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard/state"
)

const (
	// forwardWait bounds ForwardLater, Stream and Remote: an election takes about a second, and a client is to have its 503 within
	// three.
	forwardWait = 2500 * time.Millisecond
	// leastCall is the least time that an attempt is begun with: with less it would rather end as unknown, where an
	// honest "nothing was written" is to be had.
	leastCall = 100 * time.Millisecond
	// callWait bounds the small calls: barriers, decisions, reports.
	callWait = time.Second
	// retryPause is between two looks for a leader, where no change of leader is noticed before: about a round trip and
	// the flush of a vote.
	retryPause = 20 * time.Millisecond
	// awaitLeast is the least that Await waits: this node believes that it leads, and raft does not yet, or no longer.
	awaitLeast = 2 * time.Millisecond
	// largeAnswer is the size above which the bytes of an answer stay where they are.
	largeAnswer = 1 << 20
)

// hints remember who led a group when it was found last: a node that is no member of a group hears nothing of its
// elections. A wrong one costs a round trip.
type hints struct {
	leader [place.Group + 1]atomic.Uint64
}

// follow points the hints to the leaders that the peers have announced since the view before.
func (h *hints) follow(before, view *steer.View) {
	for group := range uint32(place.Shards) {
		if leader := view.Leader(group); leader != 0 && leader != before.Leader(group) {
			h.leader[group].Store(leader)
		}
	}
}

// avoidUnfit points the hints to the chosen leaders while a node is unfit. Otherwise the next
// request for each shard could wait for that node, only to hear that it does not lead.
func (h *hints) avoidUnfit(view *steer.View, choice *[place.Shards]uint64) {
	if len(view.Unfit) == 0 {
		return
	}
	for g, chosen := range choice {
		if id := h.leader[g].Load(); chosen != 0 && (id == 0 || !view.IsFit(id)) {
			h.leader[g].CompareAndSwap(id, chosen)
		}
	}
}

// leaderOf returns the node to send a request for group to: the leader as raft here knows it, or who it was last, or
// somebody who may know, another one with each try. 0: nobody known. ask: more tries, at once, may find somebody: this node is
// no member of the group, and the others may know.
func (n *Node) leaderOf(m *member, group uint32, try int) (id uint64, ask bool) {
	if id, _ := m.store.Leader(group); id != 0 {
		return id, false
	}
	pm := m.machine.picture()
	set := pm.Set(group)
	if slices.Contains(set, m.id) && m.store.Follows(group) {
		return 0, false // who votes for the next leader hears of it first
	}
	if id := n.hints.leader[group].Load(); try == 0 && id != 0 && id != m.id && n.transport.Alive(id) {
		return id, true
	}
	// The map may be newer than the raft group: a node that is moving away still leads until its successor has
	// caught up. So once all nodes of the map's set were asked, every other try asks a node outside it.
	if turn := try - len(set); turn > 0 && turn%2 == 1 {
		if id := n.outside(m, pm, set, turn/2); id != 0 {
			return id, false
		}
	}
	for i := range set {
		if id := set[(try+i)%len(set)]; n.transport.Alive(id) {
			return id, try <= len(set)
		}
	}
	return n.outside(m, pm, set, try), false
}

// outside is one of the live members that are not in set, another one with each turn; 0: there are none.
func (n *Node) outside(m *member, pm *place.Map, set []uint64, turn int) uint64 {
	var ids []uint64
	for i := range pm.Nodes {
		x := &pm.Nodes[i]
		if x.Member() && x.ID != m.id && !slices.Contains(set, x.ID) && n.transport.Alive(x.ID) {
			ids = append(ids, x.ID)
		}
	}
	if len(ids) == 0 {
		return 0
	}
	return ids[turn%len(ids)]
}

// Local is httpd.Router: whether a request for the group is served here. Without a cluster it is, and gets unavailable.
func (n *Node) Local(group uint32) bool {
	m := n.member.Load()
	if m == nil {
		return true
	}
	id, _ := m.store.Leader(group)
	return id == m.id
}

// Leader is httpd.Router: the node that leads the group, or that led it last; 0: none is known.
func (n *Node) Leader(group uint32) uint64 {
	m := n.member.Load()
	if m == nil {
		return 0
	}
	if id, _ := m.store.Leader(group); id != 0 {
		return id
	}
	return n.hints.leader[group].Load()
}

// Forward is httpd.Router: it carries req to the leader of the group and appends the answer, without its first byte,
// to dst. CodeNotLeader: this node leads now, serve it here. CodeUnavailable: no leader before the deadline, nothing was
// written. CodeOverloaded: too much waits for the leader; nothing was written. CodeTimeout: sent, outcome unknown; with
// again such a request is sent once more instead, as long as there is time, and unknown is true whatever comes of that.
// It is repeated when the connection breaks or the leader changes, and not because it is slow.
func (n *Node) Forward(group uint32, req, dst []byte, again bool, deadline time.Time) (_ []byte, _ state.Code, unknown bool) {
	m := n.member.Load()
	if m == nil {
		return dst, state.CodeUnavailable, false
	}
	base := len(dst)
	var obsolete func(to uint64) bool
	if again {
		obsolete = m.deposed[group]
	}
	var changed <-chan struct{}
	for try := 0; ; try++ {
		left := deadline.Sub(n.opt.Now())
		if left < leastCall || n.ctx.Err() != nil {
			break
		}
		to, ask := n.leaderOf(m, group, try)
		if to == m.id {
			return dst, state.CodeNotLeader, unknown
		}
		if to != 0 {
			kind := httpKind(m.machine.picture().Rules, left)
			answer, err := n.transport.CallUnless(to, kind, req, dst, left, obsolete)
			dst = answer[:base]
			switch {
			case err == nil && len(answer) > base && answer[base] == peer.AnswerDone:
				n.hints.leader[group].Store(to)
				return cutFirst(answer, base), state.CodeOK, unknown
			case err == nil:
				n.hints.leader[group].CompareAndSwap(to, 0)
				if ask {
					continue
				}
			default:
				if code, ends := failed(err, again, unknown); ends {
					return dst, code, unknown || errors.Is(err, peer.ErrDropped)
				}
				unknown = unknown || !errors.Is(err, peer.ErrNotSent)
				if errors.Is(err, peer.ErrTimeout) {
					try = -1 // the search begins again, with the hint of the new leader
				}
			}
		}
		n.pause(changed, min(left, retryPause))
		changed = m.store.LeaderChanged() // before the next look, so that nothing is missed in between
	}
	if unknown {
		return dst, state.CodeTimeout, true
	}
	return dst, state.CodeUnavailable, false
}

// isDeposed reports whether node id is down, or another node is known to lead the group.
func (n *Node) isDeposed(m *member, group uint32, id uint64) bool {
	leader, _ := m.store.Leader(group)
	if leader == 0 {
		leader = m.health.view.Load().Leader(group) // this node may have no replica
	}
	return leader != 0 && leader != id || !n.transport.Alive(id)
}

// cutFirst returns b without the byte at base. If b is large and that is its first one, it does not
// move the others.
func cutFirst(b []byte, base int) []byte {
	if base == 0 && len(b) > largeAnswer {
		return b[1:]
	}
	copy(b[base:], b[base+1:])
	return b[:len(b)-1]
}

// failed says whether an attempt that failed with err is the last, and with what. unknown: an attempt before may have been carried out;
// then nobody may be told that nothing was written.
func failed(err error, again, unknown bool) (code state.Code, ends bool) {
	switch {
	case errors.Is(err, peer.ErrOverloaded) && !unknown:
		return state.CodeOverloaded, true
	case errors.Is(err, peer.ErrDropped):
		return state.CodeOverloaded, true
	case errors.Is(err, peer.ErrTooLarge):
		return state.CodeTooLarge, true
	case errors.Is(err, peer.ErrNotSent):
		return state.CodeOK, false
	}
	return state.CodeTimeout, !again
}

// Await is httpd.Router: called after a local CodeNotLeader, it waits for another route, until deadline at most.
// false: time is up.
func (n *Node) Await(group uint32, deadline time.Time) bool {
	m := n.member.Load()
	for try := 0; ; try++ {
		left := deadline.Sub(n.opt.Now())
		if left <= 0 || n.ctx.Err() != nil {
			return false
		}
		if m == nil {
			n.pause(n.joined, min(left, retryPause))
			m = n.member.Load()
			continue
		}
		changed := m.store.LeaderChanged()
		id, _ := n.leaderOf(m, group, try)
		switch {
		case id == m.id && try == 0:
			n.pause(changed, min(left, awaitLeast))
			return true
		case id != 0:
			return true
		}
		n.pause(changed, min(left, retryPause))
	}
}

// Stream is httpd.Router: the context for a stream that is served from the local replica, which by then shows
// every write that was acknowledged before the call. CodeNotLeader: no replica here, use Remote.
func (n *Node) Stream(id []byte) (*state.Context, state.Code) {
	m := n.member.Load()
	if m == nil {
		return nil, state.CodeUnavailable
	}
	if n.departed(m, m.machine.picture()) {
		return nil, state.CodeUnavailable
	}
	group := state.Of(id)
	if m.store.AvoidsDisk() && !n.Local(group) {
		return nil, state.CodeNotLeader // this replica stops at the next write to an idle context
	}
	if _, code := m.store.Replica(id); code == state.CodeUnavailable {
		return nil, state.CodeNotLeader
	}
	if leader, _ := m.store.Leader(group); leader == 0 && !wanted(m.machine.picture(), group, m.id) {
		return nil, state.CodeNotLeader // what is left of a replica that has moved away
	}
	deadline := n.opt.Now().Add(forwardWait)
	index, code := n.barrier(m, group, deadline)
	if code != state.CodeOK {
		return nil, code
	}
	if code := m.store.WaitApplied(group, index, deadline.Sub(n.opt.Now())); code != state.CodeOK {
		return nil, state.CodeNotLeader // this replica is behind; another one may not be
	}
	n.awaitExpiry(m, id)
	c, code := m.store.Replica(id)
	if code == state.CodeUnavailable {
		code = state.CodeNotLeader
	}
	return c, code
}

// barrier gets a read index of the group, from its leader.
func (n *Node) barrier(m *member, group uint32, deadline time.Time) (uint64, state.Code) {
	var buf [4]byte
	req := binary.LittleEndian.AppendUint32(buf[:0], group)
	for try := 0; ; try++ {
		changed := m.store.LeaderChanged()
		left := deadline.Sub(n.opt.Now())
		if left <= 0 || n.ctx.Err() != nil {
			return 0, state.CodeUnavailable
		}
		to, ask := n.leaderOf(m, group, try)
		switch to {
		case 0:
		case m.id:
			if index, code := m.store.Barrier(group); code != state.CodeNotLeader {
				return index, code
			}
		default:
			answer, err := n.transport.Call(to, peer.KindBarrier, req, nil, min(left, callWait))
			if err == nil && len(answer) == barrierSize && state.Code(answer[0]) == state.CodeOK {
				n.hints.leader[group].Store(to)
				return binary.LittleEndian.Uint64(answer[1:]), state.CodeOK
			}
			n.hints.leader[group].CompareAndSwap(to, 0)
			if ask {
				continue
			}
		}
		n.pause(changed, min(left, retryPause))
	}
}

// barrierSize is the length of an answer to KindBarrier.
const barrierSize = 1 + 8
