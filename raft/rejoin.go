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
//   - no node with a newer log has campaigned within the last Config.RejoinTicks.
//
// Every voter without a leader campaigns within two election timeouts, and its request shows its
// log. A node that cannot win, because it is damaged or its disk is full, does not campaign, and
// therefore delays the election by RejoinTicks at most.

// rejoin is what a node has learned about the logs of the others since its start.
type rejoin struct {
	heard  []uint64 // voters whose log was compared
	waited int      // ticks since the first of them

	newestIndex, newestTerm uint64 // end of the newest log of a candidate
	newestAge               int    // ticks since that candidate was heard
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

// compareLogs records what a message of any term shows of its sender's log.
func (g *Group) compareLogs(m *Message) {
	r := g.rejoin
	// A granted pre-vote shows that the sender's log is no newer than this one.
	granted := m.Type == MsgPreVoteResp && !m.Reject
	if m.Type != MsgPreVote && !granted {
		return
	}
	if !slices.Contains(r.heard, m.From) {
		r.heard = append(r.heard, m.From)
	}
	if m.Type == MsgPreVote && r.isNewest(m.Index, m.LogTerm) {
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
