package steer

import (
	"cmp"
	"slices"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
)

// balancer is the part of Leads that moves leaderships.
type balancer struct {
	// Choice has the node that should lead each shard, or 0 if none of its replicas is fit.
	Choice [place.Shards]uint64

	chosenFor uint64   // the version of the map that Choice is for
	eligible  []uint64 // and the nodes
	nextRound time.Duration
	crowded   bool // some shards may reject writes because of other nodes' full disks
}

// balance hands leaderships to the nodes that should have them, and returns how many.
func (l *Leads) balance(now time.Duration, n *Node) (transfers int) {
	// Requests wait for the leaderships to leave a slow disk.
	if now < l.nextRound && !n.View.Disk.Avoid {
		return 0
	}
	l.nextRound = now + l.Pace.Spread
	l.markCrowded(n)
	l.choose(n)
	if !n.View.IsFit(n.ID) {
		_, transfers = HandOver(n, &l.Choice)
		return transfers
	}
	for g := uint32(0); g < place.Shards && transfers < l.Pace.SpreadMost; g++ {
		t, to := &l.terms[g], l.Choice[g]
		if t.term == 0 || to == 0 || to == n.ID || now-t.since < l.Pace.SpreadAfter {
			continue
		}
		n.Store.Member(g, &l.st)
		before := t.commit
		t.commit = l.st.Commit
		if l.st.Transferee == 0 && l.st.ConfCommitted && keepsUp(&l.st, to, before) && n.Store.Transfer(g, to) == nil {
			transfers++
		}
	}
	return transfers
}

// choose brings Choice up to date.
func (b *balancer) choose(n *Node) {
	var eligible []uint64
	for i := range n.Map.Nodes {
		if x := &n.Map.Nodes[i]; x.State == place.Active && n.Live(x.ID) && n.View.IsFit(x.ID) {
			eligible = append(eligible, x.ID)
		}
	}
	if b.chosenFor != n.Map.Version || !slices.Equal(eligible, b.eligible) {
		b.Choice = place.Leaders(n.Map, func(id uint64) bool { return slices.Contains(eligible, id) })
		b.chosenFor, b.eligible = n.Map.Version, eligible
	}
}

// HandOver starts to transfer all leaderships of an unfit node that a fitter one can take. It
// prefers the nodes of choice, which may be nil. It returns how many such groups this node still
// leads, and how many transfers it has begun.
func HandOver(n *Node, choice *[place.Shards]uint64) (left, transfers int) {
	var st shard.MemberStatus
	for g := range uint32(place.Group + 1) {
		if id, _ := n.Store.Leader(g); id != n.ID {
			continue
		}
		var preferred uint64
		if choice != nil && g != place.Group {
			preferred = choice[g]
		}
		n.Store.Member(g, &st)
		to := successor(n.View, &st, preferred)
		if to == 0 {
			continue
		}
		left++
		// If the transfer is rejected, the next call shows why, or that another node leads.
		if st.Transferee == 0 && n.Store.Transfer(g, to) == nil {
			transfers++
		}
	}
	return left, transfers
}

// successor returns the fittest voter that can take over at once and is fitter than this node, or
// 0. Among equals it takes the preferred one, and else the one with the longest log.
func successor(view *View, st *shard.MemberStatus, preferred uint64) uint64 {
	own := view.Of(st.ID)
	if own.NoRoom() && !hasRoom(view, st) {
		return 0 // storage_full tells clients more than a write that times out
	}
	var best *raft.PeerStatus
	for i := range st.Peers {
		p := &st.Peers[i]
		severity := view.Of(p.ID).severity()
		if severity >= own.severity() || !canTakeOver(st, p) {
			continue
		}
		if p.ID == preferred {
			return p.ID
		}
		if best == nil || cmp.Or(cmp.Compare(view.Of(best.ID).severity(), severity), cmp.Compare(p.Match, best.Match)) >= 0 {
			best = p
		}
	}
	if best == nil {
		return 0
	}
	return best.ID
}

// canTakeOver reports whether p is a voter that can lead at once.
func canTakeOver(st *shard.MemberStatus, p *raft.PeerStatus) bool {
	return !p.Learner && !p.Damaged && p.Active && p.Match+place.CatchUpEntries >= st.Commit
}

// keepsUp reports whether node to can take over, and has what was committed at the last round.
// Being near the end is not enough: so is a node whose disk hangs, in a group with few writes. It
// would be handed the leadership again and again, and each attempt holds up the writes for an
// election timeout.
func keepsUp(st *shard.MemberStatus, to, before uint64) bool {
	return before != 0 && slices.ContainsFunc(st.Peers, func(p raft.PeerStatus) bool {
		return p.ID == to && canTakeOver(st, &p) && p.Match >= before
	})
}

// markCrowded has the shards that this node leads reject writes while full disks keep them from a
// quorum: the writes could not be committed.
func (l *Leads) markCrowded(n *Node) {
	full := slices.ContainsFunc(n.View.Unfit, func(x UnfitNode) bool { return x.ID != n.ID && x.NoRoom() })
	if !full && !l.crowded {
		return
	}
	l.crowded = full
	for g := range uint32(place.Shards) {
		crowded := false
		if full && l.terms[g].term != 0 {
			n.Store.Member(g, &l.st)
			crowded = l.st.Role == raft.Leader && !hasRoom(n.View, &l.st)
		}
		n.Store.SetCrowded(g, crowded)
	}
}

// hasRoom reports whether most voters of a group are alive and have room in their log.
func hasRoom(view *View, st *shard.MemberStatus) bool {
	voters, able := 0, 0
	for i := range st.Peers {
		p := &st.Peers[i]
		if p.Learner {
			continue
		}
		voters++
		if p.Active && !view.Of(p.ID).NoRoom() {
			able++
		}
	}
	return 2*able > voters
}
