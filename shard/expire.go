package shard

import (
	"slices"
	"sync"

	"github.com/fastpaca/context-store/shard/state"
)

// A context expires when the shard's leader purges it (state.EncodePurgeExpired). The command
// checks the TTL again, so a write that comes first in the log keeps the context. ExpireDue finds
// such contexts in the background. A request that meets one earlier has it purged first: hiding it
// would not be enough, because a write in flight could bring it back after a read had missed it.

// expireMost bounds the contexts of each shard that one call of ExpireDue purges.
const expireMost = 16

// Expired returns the ids of at most that many contexts of a shard which this node leads, and which
// seem to have been without a write for their time to live. The command that purges them
// (state.EncodePurgeExpired) looks again.
func (n *Node) Expired(group uint32, most int) (ids [][]byte) {
	g := n.groups[group]
	_ = g.loop.call(func() {
		if g.leads.Load() && g.current.Load() && g.clockMayExpire() {
			for _, place := range g.machine.Expired(n.clock.now(), most) {
				ids = append(ids, g.machine.IDAt(place))
			}
		}
	})
	return ids
}

// ExpireDue purges expired contexts of those of the shards that this node leads, and waits for the
// outcome. Failures are left to the next call.
func (n *Node) ExpireDue(shards state.ShardSet) {
	now := n.opt.NowMs()
	due := func(g *group) bool {
		return shards.Has(g.id) && g.current.Load() && now >= g.live.Load().NextExpiry() && g.mayExpire()
	}
	if !slices.ContainsFunc(n.groups[:state.Shards], due) {
		return
	}
	n.expiring.Lock() // or concurrent lists would purge the same contexts
	defer n.expiring.Unlock()
	var open sync.WaitGroup
	for _, g := range n.groups[:state.Shards] {
		if !due(g) {
			continue
		}
		for _, id := range n.Expired(g.id, expireMost) {
			open.Add(1)
			n.Submit(g.id, n.expiry(id, open.Done))
		}
	}
	open.Wait()
}

// mayExpire reports whether contexts of the group may be purged for their TTL. Any goroutine.
func (g *group) mayExpire() bool {
	o := &g.loop.node.opt
	return o.MayExpire != nil && o.MayExpire(g.id) && g.clockMayExpire() && g.live.Load().Rules() >= state.ServedRules
}

// expiry returns a request that purges a context if its TTL has passed. It releases itself, and
// then calls done.
func (n *Node) expiry(id []byte, done func()) *Request {
	r := AcquireRequest()
	if r.Cmd = state.EncodePurgeExpired(r.Cmd, id); n.opt.PurgeArchive {
		r.Cmd = state.PurgeInArchive(r.Cmd)
	}
	r.Done = func(r *Request) {
		if r.Result.Code == state.CodeOK && n.opt.Expired != nil {
			n.opt.Expired(state.CommandID(r.Cmd))
		}
		ReleaseRequest(r)
		done()
	}
	return r
}

// Overdue reports whether this replica has a context with the id that is about to expire. Only the
// leader can serve it then, with Read or Context. Any goroutine.
func (n *Node) Overdue(id []byte) bool {
	g := n.groups[state.Of(id)]
	m := g.live.Load()
	if m.NextExpiry() == state.Never {
		return false
	}
	now := n.opt.NowMs()
	if now < m.NextExpiry() {
		return false
	}
	c, _ := g.load(m, id, state.HeadOnly) // the request itself meets the error again
	return g.overdue(c, now)
}

// overdue reports whether c, which may be nil, is about to expire.
func (g *group) overdue(c *state.Context, nowMs int64) bool {
	m := g.live.Load()
	// NowMs may have jumped ahead, which the clock of the commands does not follow at once.
	return c != nil && m.Overdue(c, nowMs) && g.mayExpire() && m.Overdue(c, g.loop.node.clock.now())
}

// expireNow purges an overdue context and waits for the outcome.
func (n *Node) expireNow(g *group, id []byte) {
	done := make(chan struct{})
	n.Submit(g.id, n.expiry(id, func() { close(done) }))
	<-done
}

// expireBefore proposes the expiry of the context of r if it is overdue, so that r does not renew
// its TTL. Purges need none. On the loop.
func (l *loop) expireBefore(r *Request, now, at int64) {
	g := r.group
	if g.place != nil || now < g.machine.NextExpiry() || state.Purges(r.Cmd) || !g.raft.IsLeader() {
		return
	}
	id := state.CommandID(r.Cmd)
	g.forgetPurges()
	if slices.ContainsFunc(g.purging, func(p purging) bool { return p.id == string(id) }) {
		return
	}
	c, _ := g.machine.LoadOnLoop(id, state.HeadOnly) // Apply meets the error again
	if !g.overdue(c, now) {
		return
	}
	x := l.node.expiry(id, func() {})
	x.group, x.then = g, x.Done
	l.node.inflight.Add(int64(len(x.Cmd)))
	l.propose(x, now, at)
}
