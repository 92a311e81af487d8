package raft

import (
	"slices"

	"github.com/fastpaca/context-store/internal/planted"
)

// A node may start from an old copy of its disk, such as a volume snapshot, and cannot tell. Two
// such nodes are a majority of three, and would elect a leader that lacks committed entries while
// the third node has them all.
//
// So from its start until a leader has confirmed its log, a node supports a pre-vote, its own
// included, only if
//
//   - it has heard from every other voter, or has waited Config.RejoinTicks for the silent ones;
//   - no node has shown a newer log within the last Config.RejoinTicks.
//
// Every voter without a leader campaigns within two election timeouts, and its request shows its
// log. A node may also have the entries and not campaign: its disk hangs, or the group has gone on
// with other members. It then objects with what it knows to be committed. Every rightful leader has
// that, so an objection blocks no election that should take place.

// rejoin is what a node has learned about the logs of the others since its start.
type rejoin struct {
	heard  []uint64 // voters whose log was compared
	waited int      // ticks since the first of them

	newestIndex, newestTerm uint64 // end of the newest log that another node has shown
	newestAge               int    // ticks since then
}

// tickRejoin advances the two waits.
func (g *Group) tickRejoin() {
	r := g.rejoin
	// The wait begins with the first contact, since the network may come up after the process.
	if r == nil || len(r.heard) == 0 {
		return
	}
	r.waited++
	r.newestAge++
	if r.newestAge >= g.cfg.RejoinTicks {
		r.newestIndex, r.newestTerm = 0, 0
	}
}

// object tells the sender of a pre-vote if its log lacks committed entries. Older builds take that
// for an ordinary rejection.
func (g *Group) object(m *Message) {
	index := g.log.commit
	term, _ := g.log.term(index)
	if g.damaged && g.log.last() == 0 && m.Index <= g.damagedTo {
		// This node has left the group and dropped its log. The sender still counts it as a voter,
		// so it lacks at least the entry that removed it.
		index, term = m.Index+1, m.LogTerm
	}
	if term > m.LogTerm || term == m.LogTerm && index > m.Index {
		g.send(Message{Type: MsgPreVoteResp, To: m.From, Reject: true, Index: index, LogTerm: term})
	}
}

// compareLogs records what a pre-vote of any term, or a response to one, shows of its sender's log.
func (g *Group) compareLogs(m *Message) {
	if m.Type == MsgPreVote && g.cfg.RejoinTicks > 0 {
		g.object(m)
	}
	r := g.rejoin
	if r == nil {
		return
	}
	// A granted pre-vote shows that the sender's log is no newer than this one. An objection leaves
	// out the end of the log, which may be committed too.
	if !m.Reject && !slices.Contains(r.heard, m.From) {
		r.heard = append(r.heard, m.From)
	}
	if r.isNewest(m.Index, m.LogTerm) {
		r.newestIndex, r.newestTerm, r.newestAge = m.Index, m.LogTerm, 0
	}
}

func (r *rejoin) isNewest(index, term uint64) bool {
	return term > r.newestTerm || term == r.newestTerm && index >= r.newestIndex
}

// maySupport reports whether this node may support the pre-vote of a log that ends as given.
func (g *Group) maySupport(index, term uint64) bool {
	if planted.On(planted.OldCopyTrusted) {
		return true
	}
	r := g.rejoin
	if r == nil {
		return true
	}
	silent := slices.ContainsFunc(g.peers, func(p progress) bool {
		return p.id != g.cfg.ID && g.conf().Voter(p.id) && !slices.Contains(r.heard, p.id)
	})
	return r.isNewest(index, term) && (!silent || r.waited >= g.cfg.RejoinTicks)
}
