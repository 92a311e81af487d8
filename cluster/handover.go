package cluster

import (
	"context"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
)

// handOverPause is between two looks at what is still led here: about what an election by transfer takes.
const handOverPause = retryPause

// HandOver gives the leaderships of this node to others, until ctx ends at most: those that are left then, their groups
// elect anew after some ticks. Call it before the listener closes. The others are told not to hand any back. Those that
// come all the same, from an older node or by an election, are handed over again until Close.
func (n *Node) HandOver(ctx context.Context) {
	n.leaving.Store(true)
	m := n.member.Load()
	if m == nil {
		return
	}
	m.store.Leave()
	n.announceLeaving(m)
	for ctx.Err() == nil && n.ctx.Err() == nil && n.handOver(m, nil) > 0 {
		n.pause(ctx.Done(), handOverPause)
	}
}

// handOver starts to hand over the groups that can be and that may accepts (nil: all), and returns
// how many groups that are.
func (n *Node) handOver(m *member, may func(*shard.MemberStatus) bool) (left int) {
	var st shard.MemberStatus
	for g := range uint32(place.Group + 1) {
		if id, _ := m.store.Leader(g); id != m.id {
			continue
		}
		m.store.Member(g, &st)
		to := n.successor(&st, m.id)
		if to == 0 || may != nil && !may(&st) {
			continue
		}
		left++
		// Refused: the next look shows why, or that it is led elsewhere.
		if st.Transferee == 0 && m.store.Transfer(g, to) == nil {
			n.moves.transfers.Add(1)
		}
	}
	return left
}

// successor is the voter besides self that has most of the log, a full one only if there is no
// other; 0: none is alive, close and staying.
func (n *Node) successor(st *shard.MemberStatus, self uint64) (best uint64) {
	match, room := uint64(0), false
	for i := range st.Peers {
		p := &st.Peers[i]
		if p.ID == self || !caughtUp(st, p.ID) || n.isLeaving(p.ID) {
			continue
		}
		if has := !n.isFull(p.ID); best == 0 || has && !room || has == room && p.Match >= match {
			best, match, room = p.ID, p.Match, has
		}
	}
	return best
}
