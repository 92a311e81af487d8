package shard

import (
	"slices"

	"github.com/fastpaca/context-store/internal/planted"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
)

// erasesInPlace reports whether log entries may be overwritten where they are. A crash during that
// leaves a log that releases before state.RulesKeep cannot open. One shard is proof enough that the
// cluster has left them behind.
func (n *Node) erasesInPlace() bool {
	return slices.ContainsFunc(n.groups[:state.Shards], func(g *group) bool { return n.Rules(g.id) >= state.RulesKeep })
}

// noteLeft has the entries of a shard erased that this node has forgotten.
func (e *eraser) noteLeft(shard uint32) {
	e.forgotten[shard].Store(true)
	e.left.Store(true)
}

// logTag is wal.Options.Tag: the group, and the tag of the command's context.
func logTag(group uint32, cmd []byte) uint32 { return group<<state.TagBits | state.CommandTag(cmd) }

// eraseLog starts the last step of a pass.
func (e *eraser) eraseLog(p *erasePass) *wal.Erasure {
	n := e.node
	if planted.On(planted.LogNotErased) {
		return n.wal.Erase(func(uint32) bool { return false })
	}
	var selects [groupCount]wal.Selector
	all := func(uint32) bool { return true }
	for _, j := range p.jobs {
		// After a loss, the state does not tell which purges these files have missed.
		if g := j.group; g.reporter() == state.Nobody {
			selects[g.id] = all
		} else {
			selects[g.id] = g.live.Load().PurgedCommands(g.reporter(), j.upTo)
		}
	}
	for _, g := range n.groups[:state.Shards] {
		// A restart loses the flag, so every pass covers the shards without a replica here.
		if e.forgotten[g.id].Swap(false) || !g.member.Load() {
			selects[g.id] = all
		}
	}
	if p.rewrites = !n.erasesInPlace(); p.rewrites {
		return n.wal.Erase(nil)
	}
	return n.wal.Erase(func(tag uint32) bool {
		group := tag >> state.TagBits
		return group < groupCount && selects[group] != nil && selects[group](tag&(1<<state.TagBits-1))
	})
}
