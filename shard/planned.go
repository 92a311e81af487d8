package shard

import (
	"slices"

	"github.com/fastpaca/context-store/shard/state"
)

// A request may look at a context, and plan its command for what it has seen there (Request.For).
// The context may be purged before the command has its place in the log, and another one may have
// taken its id, whose messages the command does not mean. The leader knows all that comes before
// that place: what it has applied, and the purges that it has put into the log since. What earlier
// leaders have left in the log is applied once an entry of its own term is.

// purging is a purge that is in the log, and not applied yet.
type purging struct {
	index, term uint64
	id          string
}

// notePurge takes note of a purge that was proposed.
func (g *group) notePurge(index, term uint64, cmd []byte) {
	g.forgetPurges()
	g.purging = append(g.purging, purging{index, term, string(state.CommandID(cmd))})
}

// forgetPurges drops those that are applied, or belong to an earlier leadership of this node.
func (g *group) forgetPurges() {
	term := g.raft.Term()
	g.purging = slices.DeleteFunc(g.purging, func(p purging) bool { return p.index <= g.applied || p.term != term })
}

// meets says whether a command that is proposed now will surely meet the context c.
func (g *group) meets(c *state.Context) bool {
	if g.appliedTerm != g.raft.Term() {
		return false
	}
	g.forgetPurges()
	if slices.ContainsFunc(g.purging, func(p purging) bool { return p.id == c.ID() }) {
		return false
	}
	return g.machine.Has(c)
}
