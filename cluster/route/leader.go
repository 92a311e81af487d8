package route

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
)

// hints remember who led a group when it was found last: a node that is no member of a group hears nothing of its
// elections. A wrong one costs a round trip.
type hints struct {
	leader [place.Group + 1]atomic.Uint64
}

// NoteLeader records that a node has served a group as its leader.
func (r *Router) NoteLeader(group uint32, id uint64) { r.hints.leader[group].Store(id) }

// NoteNotLeader records that a node has denied leading a group.
func (r *Router) NoteNotLeader(group uint32, id uint64) { r.hints.leader[group].CompareAndSwap(id, 0) }

// NoteView points the hints to the leaders that the peers have announced since the view before.
func (r *Router) NoteView(before, view *steer.View) {
	for group := range uint32(place.Shards) {
		if leader := view.Leader(group); leader != 0 && leader != before.Leader(group) {
			r.hints.leader[group].Store(leader)
		}
	}
}

// AvoidUnfit points the hints to the chosen leaders while a node is unfit. Otherwise the next
// request for each shard could wait for that node, only to hear that it does not lead.
func (r *Router) AvoidUnfit(view *steer.View, choice *[place.Shards]uint64) {
	if len(view.Unfit) == 0 {
		return
	}
	for g, chosen := range choice {
		if id := r.hints.leader[g].Load(); chosen != 0 && (id == 0 || !view.IsFit(id)) {
			r.hints.leader[g].CompareAndSwap(id, chosen)
		}
	}
}

// LeaderOf returns the node to send a request for group to: the leader as raft here knows it, or who it was last, or
// somebody who may know, another one with each try. 0: nobody known. ask: more tries, at once, may find somebody: this node is
// no member of the group, and the others may know.
func (r *Router) LeaderOf(m *Member, group uint32, try int) (id uint64, ask bool) {
	if id, _ := m.Shards.Leader(group); id != 0 {
		return id, false
	}
	pm := m.Map()
	set := pm.Set(group)
	if slices.Contains(set, m.ID) && m.Shards.Follows(group) {
		return 0, false // who votes for the next leader hears of it first
	}
	if id := r.hints.leader[group].Load(); try == 0 && id != 0 && id != m.ID && r.env.Peers.Alive(id) {
		return id, true
	}
	// The map may be newer than the raft group: a node that is moving away still leads until its successor has
	// caught up. So once all nodes of the map's set were asked, every other try asks a node outside it.
	if turn := try - len(set); turn > 0 && turn%2 == 1 {
		if id := r.outside(m, pm, set, turn/2); id != 0 {
			return id, false
		}
	}
	for i := range set {
		if id := set[(try+i)%len(set)]; r.env.Peers.Alive(id) {
			return id, try <= len(set)
		}
	}
	return r.outside(m, pm, set, try), false
}

// outside is one of the live members that are not in set, another one with each turn; 0: there are none.
func (r *Router) outside(m *Member, pm *place.Map, set []uint64, turn int) uint64 {
	var ids []uint64
	for i := range pm.Nodes {
		x := &pm.Nodes[i]
		if x.Member() && x.ID != m.ID && !slices.Contains(set, x.ID) && r.env.Peers.Alive(x.ID) {
			ids = append(ids, x.ID)
		}
	}
	if len(ids) == 0 {
		return 0
	}
	return ids[turn%len(ids)]
}

// Candidates is who may lead a group: who leads it as far as known, and its replicas, each once.
func (r *Router) Candidates(m *Member, group uint32) (ids []uint64) {
	if id := r.hints.leader[group].Load(); id != 0 && id != m.ID {
		ids = append(ids, id)
	}
	for _, id := range m.Map().Set(group) {
		if id != m.ID && !slices.Contains(ids, id) && r.env.Peers.Alive(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Local is httpd.Router: whether a request for the group is served here. Without a cluster it is, and gets unavailable.
func (r *Router) Local(group uint32) bool {
	m := r.env.Member()
	if m == nil {
		return true
	}
	id, _ := m.Shards.Leader(group)
	return id == m.ID
}

// Leader is httpd.Router: the node that leads the group, or that led it last; 0: none is known.
func (r *Router) Leader(group uint32) uint64 {
	m := r.env.Member()
	if m == nil {
		return 0
	}
	if id, _ := m.Shards.Leader(group); id != 0 {
		return id
	}
	return r.hints.leader[group].Load()
}

// Await is httpd.Router: called after a local CodeNotLeader, it waits for another route, until deadline at most.
// false: time is up.
func (r *Router) Await(group uint32, deadline time.Time) bool {
	m := r.env.Member()
	for try := 0; ; try++ {
		left := deadline.Sub(r.env.Now())
		if left <= 0 || r.env.Life.Err() != nil {
			return false
		}
		if m == nil {
			r.env.Pause(r.env.Joined, min(left, RetryPause))
			m = r.env.Member()
			continue
		}
		changed := m.Shards.LeaderChanged()
		id, _ := r.LeaderOf(m, group, try)
		switch {
		case id == m.ID && try == 0:
			r.env.Pause(changed, min(left, awaitLeast))
			return true
		case id != 0:
			return true
		}
		r.env.Pause(changed, min(left, RetryPause))
	}
}
