package shard

import (
	"errors"

	"github.com/fastpaca/context-store/shard/state"
)

// Watch makes a watch of many contexts: wake, which must have a buffer of one, is signalled when
// one of them may have changed on this node. See Changes.
func (n *Node) Watch(f *state.Filter, wake chan<- struct{}) *state.Watch {
	return n.hub.watches.Add(f, wake)
}

// Unwatch undoes Watch.
func (n *Node) Unwatch(w *state.Watch) { n.hub.watches.Remove(w) }

// Notice wakes watches for a change in a shard that this node has no replica of; nil: there may be
// any.
func (n *Node) Notice(shard uint32, c *state.Change) {
	if c == nil {
		n.hub.watches.Replaced(shard)
		return
	}
	n.hub.watches.Notice(shard, c)
}

// Changes returns the contexts of a shard that have changed since an entry of its log, as this
// node's replica has them, whoever leads. It may be behind: what it lacks comes with a later look.
// CodeNotLeader: this node has no replica. CodeNotFound: the shard is not raised to state.ServedRules yet.
func (n *Node) Changes(shard uint32, q *state.ChangeQuery) (page state.ChangePage, code state.Code) {
	g := n.groups[shard]
	for {
		m, applied := g.live.Load(), g.appliedNow.Load()
		switch {
		case !g.member.Load() || applied == 0:
			return page, state.CodeNotLeader
		case m.Rules() < state.ServedRules:
			return page, state.CodeNotFound
		}
		page, err := m.Changes(q)
		switch {
		case errors.Is(err, state.ErrDropped) && g.live.Load() != m:
			continue // the machine in its place has them
		case err != nil:
			return page, n.unread(g, err)
		}
		// The reader knows more than all that was ever written: the node has older data back.
		if q.After != state.AfterAll && q.After > max(applied, m.Newest()) && g.current.Load() {
			page.Forgotten = true
		}
		return page, state.CodeOK
	}
}

// Newest fills in the newest change of each shard that this node has a replica of. CodeNotFound:
// the shard is not raised to state.ServedRules yet.
func (n *Node) Newest(entries *[state.Shards]uint64) state.Code {
	for i := range entries {
		g := n.groups[i]
		if !g.member.Load() || g.appliedNow.Load() == 0 {
			continue
		}
		m := g.live.Load()
		if m.Rules() < state.ServedRules {
			return state.CodeNotFound
		}
		entries[i] = m.Newest()
	}
	return state.CodeOK
}

// NewestLasting fills in state.Reader.NewestLasting of each of the shards, which this node has.
func (n *Node) NewestLasting(shards state.ShardSet, entries *[state.Shards]uint64) state.Code {
	for i := range uint32(state.Shards) {
		if !shards.Has(i) {
			continue
		}
		m := n.groups[i].live.Load()
		if m.Rules() < state.ServedRules {
			return state.CodeNotFound
		}
		entries[i] = m.NewestLasting()
	}
	return state.CodeOK
}
