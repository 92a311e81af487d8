package shard

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/internal/planted"
	"github.com/fastpaca/context-store/shard/state"
)

// Reads without a round of heartbeats. A node that has a read to serve asks one other: a follower
// asks its leader, and a leader asks a follower. The other node answers from the atomics below; no
// loop is woken (raft/read.go has the proof):
//
//	follower   read arrives -> ReadPoint of the leader   -> CatchUp -> Replica
//	leader     read arrives -> ReadPoint of a follower   -> CatchUp -> Replica
//
// The loops write the atomics. A loop publishes them before anything leaves the node that depends
// on a newer state: a message, an answer, a change that streams show.

// ReadPoint is the word of one node, for a read of another: the term in which it leads a group or
// follows a leader, 0 if neither, and the commit index of a leader.
type ReadPoint struct{ Term, Index uint64 }

// Follows is the Index of a node that does not lead. No log gets so far, so it can never be taken
// for a commit index.
const Follows = math.MaxUint64

// leadership says which members make a quorum with the leader of a term.
type leadership struct {
	term    uint64
	seconds [2]uint64
}

// seconding is what ReadPoint and CatchUp need to know of a group.
type seconding struct {
	// committed is the index up to which entries are applied, or are about to be. Nobody has
	// seen the effect of a later one.
	committed  atomic.Uint64
	standing   atomic.Uint64 // raft.Group.Standing
	leadership atomic.Pointer[leadership]
	own        leadership // the same, for the loop
}

// publishPoint makes visible what others may ask. current: this node leads, and has applied an
// entry of its term.
func (g *group) publishPoint(current bool) {
	var now leadership
	standing := uint64(0)
	if current {
		if now.seconds = g.raft.Seconds(); now.seconds[0] != 0 {
			now.term = g.raft.Term()
		}
	} else if g.state().takesPart() {
		standing = g.raft.Standing()
	}
	s := &g.seconding
	if s.standing.Load() != standing {
		s.standing.Store(standing)
	}
	if s.own != now {
		s.own = now
		fresh := now // only this one escapes
		s.leadership.Store(&fresh)
	}
}

// with says whether node id makes a quorum with the leader.
func (l *leadership) with(id uint64) bool {
	return l != nil && l.term != 0 && id != 0 && (l.seconds[0] == id || l.seconds[1] == id)
}

// ReadPoint returns this node's word on group for a read of node from, which reached that one
// before the call. A leader gives it to nobody with whom it is no quorum. Any goroutine; it waits
// for nothing.
func (n *Node) ReadPoint(group uint32, from uint64) (p ReadPoint) {
	g := n.group(group)
	if g == nil {
		return p
	}
	if term := g.seconding.standing.Load(); term != 0 {
		return ReadPoint{Term: term, Index: Follows}
	}
	l := g.seconding.leadership.Load()
	if !l.with(from) {
		return p
	}
	p = ReadPoint{Term: l.term, Index: g.seconding.committed.Load()}
	if g.seconding.leadership.Load() != l {
		return ReadPoint{} // the state may have been replaced since (Forget)
	}
	return p
}

// Asks returns the nodes of which one has to be asked for a ReadPoint, so that this one can serve a
// read of group; none: a read needs a round, or another node. Any goroutine.
func (n *Node) Asks(group uint32) (ids [2]uint64) {
	g := n.group(group)
	switch {
	case g == nil:
		return ids
	case n.stalled.Load(): // a follower takes no entries then, and falls behind
		return ids
	case n.AvoidsDisk():
		return ids
	case g.seconding.standing.Load() != 0:
		ids[0] = g.leaderNow.Load()
	default:
		if l := g.seconding.leadership.Load(); l != nil {
			ids = l.seconds
		}
	}
	return ids
}

// CatchUp waits until this node's replica of group shows everything that was acknowledged before
// the read for which node by gave its word p, for timeout at most. CodeNotLeader: p does not say
// enough; CodeUnavailable: the replica is behind, and did not get there.
func (n *Node) CatchUp(group uint32, by uint64, p ReadPoint, timeout time.Duration) state.Code {
	g := n.group(group)
	if g == nil || !g.settles(by, &p) {
		return state.CodeNotLeader
	}
	if g.appliedNow.Load() >= p.Index {
		return state.CodeOK
	}
	w := readPool.Get().(*readWait)
	w.group, w.round, w.term, w.index, w.ticks = g, false, p.Term, p.Index, ticksOf(timeout)
	return n.awaitBriefly(w, timeout)
}

// awaitBriefly is await for a read that another node can answer as well. The loop may be waiting
// for the disk, to apply what concerns a context that is only there; then it has no ticks.
func (n *Node) awaitBriefly(w *readWait, timeout time.Duration) state.Code {
	if w.group.loop.box.read(w) != state.CodeOK {
		w.group = nil
		readPool.Put(w)
		return state.CodeUnavailable
	}
	t := timerPool.Get().(*time.Timer)
	t.Reset(timeout)
	defer timerPool.Put(t)
	select {
	case <-w.done:
	case <-t.C:
		return state.CodeUnavailable // w stays the loop's
	}
	t.Stop()
	code := w.code
	w.group = nil
	readPool.Put(w)
	return code
}

var timerPool = sync.Pool{New: func() any { return time.NewTimer(time.Hour) }}

// Lives returns how often this node has begun group anew, from nothing (Forget). If it is the same
// before CatchUp and after a look at the replica, that was the replica which had caught up, or a
// newer state of it. Any goroutine.
func (n *Node) Lives(group uint32) uint64 {
	if g := n.group(group); g != nil {
		return g.lives.Load()
	}
	return 0
}

// SubmitCatchUp is CatchUp without waiting, for RequestTimeout at most: done is called with the
// outcome, by the loop, or before SubmitCatchUp returns. It must not block.
func (n *Node) SubmitCatchUp(group uint32, by uint64, p ReadPoint, done func(code state.Code)) {
	g := n.group(group)
	if g == nil || !g.settles(by, &p) {
		done(state.CodeNotLeader)
		return
	}
	w := &readWait{group: g, term: p.Term, index: p.Index, ticks: n.timeoutTicks, then: func(_ uint64, code state.Code) { done(code) }}
	if code := g.loop.box.read(w); code != state.CodeOK {
		done(code)
	}
}

// settles says whether the word of node by is enough, and makes p.Index the index to serve at. This
// node looks at its own term after the read arrived, as the other one did.
func (g *group) settles(by uint64, p *ReadPoint) bool {
	if planted.On(planted.FollowerUnasked) {
		p.Index = 0
	}
	switch {
	case p.Term == 0:
		return false
	case p.Index != Follows:
		return g.seconding.standing.Load() == p.Term
	}
	l := g.seconding.leadership.Load()
	p.Index = g.seconding.committed.Load()
	return l.with(by) && l.term == p.Term
}
