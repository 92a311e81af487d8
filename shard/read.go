package shard

import (
	"errors"
	"sync"
	"time"

	"github.com/fastpaca/context-store/shard/state"
)

// readWait is somebody who waits for a group: for a read round to be confirmed, for the state machine to get as far as
// an index, or for both, one after the other.
type readWait struct {
	group    *group
	round    bool   // a round is to be asked for; without it, index is what to wait for
	asked    uint64 // the round joined
	term     uint64 // whose leader has named index; 0: it is committed here
	index    uint64
	deadline int64 // in loop ticks
	ticks    int64 // deadline, from when the loop takes it up
	code     state.Code
	done     chan struct{}
	then     func(index uint64, code state.Code) // called in place of done
}

var readPool = sync.Pool{New: func() any { return &readWait{done: make(chan struct{}, 1)} }}

// finish tells the waiter. The loop must not touch w afterwards.
func (w *readWait) finish(code state.Code) {
	w.code = code
	if w.then != nil {
		w.then(w.index, code)
		return
	}
	w.done <- struct{}{}
}

// readQueue holds the readers of one group, in the order in which they came. Rounds, indexes and deadlines all rise
// along it, so that everything happens at its front: list[:known] have their index and wait for it to be applied.
type readQueue struct {
	list  []*readWait
	known int
}

// Read fills v with the state of a context, linearizably: what it shows is no older than any write
// acknowledged before the call. CodeNotLeader: this node does not lead the context's shard, or stopped to while it
// asked the others whether it still does; CodeUnavailable: they did not answer within RequestTimeout.
//
// A group of one voter that leads and has committed in its term needs no round to know that: nobody else
// can have committed anything, and a write is applied before it is acknowledged.
func (n *Node) Read(id []byte, v *state.View) state.Code {
	c, code := n.context(id, v.Wanted)
	if code == state.CodeOK {
		c.View(v)
	}
	return code
}

// Context returns the live context for streaming from it. The same guarantee as Read.
func (n *Node) Context(id []byte) (*state.Context, state.Code) {
	return n.context(id, state.AllMessages)
}

func (n *Node) context(id []byte, extent state.Extent) (*state.Context, state.Code) {
	g := n.groups[state.Of(id)]
	if !g.serving.Load() {
		if _, code := n.barrier(g); code != state.CodeOK {
			return nil, code
		}
	}
	if n.Overdue(id) {
		n.expireNow(g, id)
	}
	c, code := g.lookup(id, extent)
	if code == state.CodeNotFound && !g.member.Load() {
		return nil, n.notLeader() // it may have been in a state that is gone meanwhile (Forget)
	}
	return c, code
}

// Intake returns what a server has to know before it writes messages to the context. It waits for nothing.
// ok is false where this node cannot tell now: it does not lead the shard, or has just begun to, or has the
// context on disk only, or it is about to expire. After Context has returned it can.
func (n *Node) Intake(id []byte) (in state.Intake, ok bool) {
	g := n.groups[state.Of(id)]
	if !g.current.Load() {
		return in, false
	}
	in, ok = g.live.Load().Intake(id)
	return in, ok && !n.Overdue(id)
}

// lookup waits for the disk if the context is only there.
func (g *group) lookup(id []byte, extent state.Extent) (*state.Context, state.Code) {
	if f := g.loop.stuck.Load(); f != nil && !f.onDisk && f.Context == string(id) {
		return nil, state.CodeUnavailable // it may show a write that will be skipped
	}
	for {
		m := g.live.Load()
		c, err := g.load(m, id, extent)
		switch {
		case err != nil && errors.Is(err, state.ErrDropped) && g.live.Load() != m:
			continue // the machine in its place has it
		case err != nil:
			return nil, g.loop.node.unread(g, err)
		case c == nil:
			return nil, state.CodeNotFound
		}
		return c, state.CodeOK
	}
}

// Replica returns the context as this node's replica has it, whoever leads: it may be behind. Barrier on the leader and
// WaitApplied here make a linearizable read of it. CodeUnavailable: this node holds no replica of the shard, or has
// nothing of it yet.
func (n *Node) Replica(id []byte) (*state.Context, state.Code) {
	return n.LoadReplica(id, state.AllMessages)
}

// LoadReplica is Replica for an extent.
func (n *Node) LoadReplica(id []byte, extent state.Extent) (*state.Context, state.Code) {
	g := n.groups[state.Of(id)]
	if !g.member.Load() || g.appliedNow.Load() == 0 {
		return nil, state.CodeUnavailable
	}
	c, code := g.lookup(id, extent)
	if code == state.CodeNotLeader {
		return nil, state.CodeUnavailable // the load was abandoned
	}
	if code == state.CodeNotFound && !g.member.Load() {
		return nil, state.CodeUnavailable // see Context
	}
	return c, code
}

// Barrier returns an index such that a replica which has applied it shows every write acknowledged before the call.
// Only the leader can tell; it has applied the index itself. Codes as for Read.
func (n *Node) Barrier(group uint32) (index uint64, code state.Code) {
	g := n.group(group)
	if g == nil {
		return 0, state.CodeUnavailable
	}
	return n.barrier(g) // of a sole voter, too: appliedNow is published a little after a write is acknowledged
}

// SubmitBarrier is Barrier without waiting: done is called with the outcome, by the loop, or before SubmitBarrier
// returns. It must not block.
func (n *Node) SubmitBarrier(group uint32, done func(index uint64, code state.Code)) {
	g := n.group(group)
	if g == nil {
		done(0, state.CodeUnavailable)
		return
	}
	w := &readWait{group: g, round: true, ticks: n.timeoutTicks, then: done}
	if code := g.loop.box.read(w); code != state.CodeOK {
		done(0, code)
	}
}

// barrier waits for a round of heartbeats: all readers that come while one is under way share the next.
func (n *Node) barrier(g *group) (index uint64, code state.Code) {
	if !g.leads.Load() {
		return 0, n.notLeader() // nearly always right, and where it is not, trying again is
	}
	w := readPool.Get().(*readWait)
	w.group, w.round, w.term, w.index, w.ticks = g, true, 0, 0, n.timeoutTicks
	return n.await(w)
}

// WaitApplied waits until this node's replica of group has applied the log up to index, for timeout at most.
// CodeUnavailable: it did not get there, or there is no replica.
func (n *Node) WaitApplied(group uint32, index uint64, timeout time.Duration) state.Code {
	g := n.group(group)
	switch {
	case g == nil:
		return state.CodeUnavailable
	case g.appliedNow.Load() >= index:
		return state.CodeOK
	}
	w := readPool.Get().(*readWait)
	w.group, w.round, w.term, w.index, w.ticks = g, false, 0, index, ticksOf(timeout)
	_, code := n.await(w)
	return code
}

func ticksOf(d time.Duration) int64 { return int64((d + tickInterval - 1) / tickInterval) }

// await hands w to its loop and blocks until that is done with it.
func (n *Node) await(w *readWait) (index uint64, code state.Code) {
	if code = w.group.loop.box.read(w); code == state.CodeOK {
		<-w.done
		index, code = w.index, w.code
	}
	w.group = nil
	readPool.Put(w)
	return index, code
}

// Applied returns the index up to which this node's replica of group has applied its log. Any goroutine.
func (n *Node) Applied(group uint32) uint64 {
	if g := n.group(group); g != nil {
		return g.appliedNow.Load()
	}
	return 0
}

// read takes up a waiter.
func (l *loop) read(w *readWait) {
	g := w.group
	w.deadline = l.now + w.ticks
	switch {
	case !g.state().takesPart():
		w.finish(state.CodeUnavailable)
	case w.round:
		l.ask(g, w)
	case g.applied >= w.index:
		w.finish(state.CodeOK)
	default:
		if w.term != 0 {
			g.raft.LearnCommit(w.term, w.index)
		}
		g.waits = append(g.waits, w)
		l.touch(g) // it may wait for what is applied late
	}
}

// ask has w join the group's next read round.
func (l *loop) ask(g *group, w *readWait) {
	round, ready, err := g.raft.ReadIndex()
	switch {
	case err != nil:
		w.finish(l.node.notLeader())
	case ready:
		// What is committed now is what the read has to show, whatever becomes of the leadership.
		w.index = g.raft.Commit()
		g.waits = reached(append(g.waits, w), g.applied)
	default:
		w.asked = round
		g.reads.list = append(g.reads.list, w)
		l.touch(g)
	}
}

// confirmed handles what raft says of a round: all who joined it or an earlier one know their index, or, when it is
// lost, that they have to ask somebody else.
func (q *readQueue) confirmed(round, index uint64, lost bool, notLeader state.Code) {
	from := q.known
	for q.known < len(q.list) && q.list[q.known].asked <= round {
		q.list[q.known].index = index
		q.known++
	}
	if !lost {
		return
	}
	for i := from; i < q.known; i++ {
		q.list[i].finish(notLeader)
	}
	q.list = append(q.list[:from], q.list[q.known:]...)
	clear(q.list[len(q.list):cap(q.list)])
	q.known = from
}

// applied answers everybody whose index the state machine has reached.
func (q *readQueue) applied(applied uint64) {
	n := 0
	for n < q.known && q.list[n].index <= applied {
		q.list[n].finish(state.CodeOK)
		n++
	}
	q.drop(n)
}

// expire answers those whose time is up. Deadlines rise along the queue.
func (q *readQueue) expire(now int64) {
	n := 0
	for n < len(q.list) && q.list[n].deadline <= now {
		q.list[n].finish(state.CodeUnavailable)
		n++
	}
	q.drop(n)
}

// drop removes the first n, which have their answer.
func (q *readQueue) drop(n int) {
	if n == 0 {
		return
	}
	rest := copy(q.list, q.list[n:])
	clear(q.list[rest:])
	q.list = q.list[:rest]
	q.known = max(0, q.known-n)
}

// reached answers those in list who wait for the state machine to reach index.
func reached(list []*readWait, applied uint64) []*readWait {
	return settle(list, func(w *readWait) (state.Code, bool) { return state.CodeOK, w.index <= applied })
}

func expired(list []*readWait, now int64) []*readWait {
	return settle(list, func(w *readWait) (state.Code, bool) { return state.CodeUnavailable, w.deadline <= now })
}

func settle(list []*readWait, due func(*readWait) (state.Code, bool)) []*readWait {
	keep := list[:0]
	for _, w := range list {
		if code, ok := due(w); ok {
			w.finish(code)
		} else {
			keep = append(keep, w)
		}
	}
	clear(list[len(keep):])
	return keep
}

// abandonReads answers all readers of g with code.
func (g *group) abandonReads(code state.Code) {
	for _, w := range g.reads.list {
		w.finish(code)
	}
	g.reads = readQueue{}
	g.waits = settle(g.waits, func(*readWait) (state.Code, bool) { return code, true })
}
