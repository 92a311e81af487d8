package raft

import "github.com/fastpaca/context-store/internal/planted"

// Linearizable reads (thesis 6.4).
//
// A read may be answered from the state at index i if i was at least the commit index when the read
// arrived, and this node was still the leader at some moment after that. The second is shown by a
// round: a number that the leader itself counts up, carried on heartbeats and echoed. An echo of round
// r proves that the echoing node had not moved to a later term after r was opened; a quorum of
// echoes of r or any later round proves that no later leader existed when r was opened.
//
// Invariants:
//   - rounds are never reused in the life of a Group, and never named by anybody else: an echo that is
//     late or comes twice can only confirm what it really confirms (etcd issue 20418 was the
//     opposite). Echoes of earlier leaderships carry an older term and are dropped before they get here.
//   - per peer only the largest echoed round counts.
//   - no round that reads have joined is sent before an entry of the current term is committed: until then the
//     leader does not know the commit index (thesis 6.4, step 1). Those of Group.suspect, which nobody joins, are.
//
// # Reads without a round
//
// A follower may serve a read from its own state at an index that its leader names, without any
// heartbeat, if the two of them are a quorum. Both look at their term after the read arrived:
//
//	follower   read arrives ----------------- Standing() == T? --- apply up to index --- answer
//	leader                    Seconds() of term T, commit index
//
// And a leader may serve one at its own commit index if a follower says that it stands at its term.
//
// Proof. Neither had moved to a term after T when the read arrived, since terms only rise. An entry
// of a later term that was committed by then would need a leader whose quorum had moved. Two
// quorums of the same or of neighbouring memberships share a node, so there is no such leader. All
// that was committed in T or before is at or below the leader's index, since it has committed an
// entry of T. So the follower's word is worth as much as the echo of a round that was opened after
// the read arrived. Like an echo, it does not wait for the disk: a later term or vote that is not
// durable yet has been told to nobody.
//
// All else takes the round, by way of the leader:
//   - joint memberships, those of more than three voters, learners, a leader that is no voter.
//   - a member that is damaged, or that the leader suspects (Group.suspect).
//   - a follower that has passed no heartbeat of this leader in this life: that is where a disk that
//     lost what it had acknowledged, and maybe a vote, is noticed (ErrLost).
//
// # Reads of many groups
//
// A list reads every group at its leader. The node that accepts it first collects a witness for each
// group: a follower F, which may be that node itself, and F's term. It sends them with its question:
//
//	accepting node   list arrives --- Standing() of F is T --- question
//	leader                                                     F in Seconds() of term T? --- apply up to commit --- answer
//
// Proof. F and the leader both look at their term after the list arrived. The proof above needs no
// more: not who carries F's term, nor how long that takes. So a witness holds for the whole request
// that collected it, also if a question is sent again, and never for another request.
//
// The accepting node's map and leaders may be outdated, so only the leader judges a witness. It takes
// the round in each group whose witness does not count, before it reads anything:
//   - a leader that was replaced before the list arrived finds a later term, or no witness.
//   - a new leader has no Seconds until it has committed an entry of its term.
//   - a learner, a removed member and a node without a replica are not in Seconds.
//   - the membership may change between the two looks, and that of the leader's look counts. It was
//     appended after its predecessor was committed. So the first leader of a later term, if there is
//     one by then, was elected under one of the two, by a quorum that includes F or this leader.
//   - a node with an empty disk has a new id. One that has lost a part of its log has no Standing.
type reads struct {
	last    uint64 // newest round opened
	open    uint64 // round that callers join at present, 0 none; not sent yet
	sent    uint64 // newest round sent in this leadership, or by the next heartbeat; 0 none
	pending queue[ReadState]
	out     queue[ReadState]
}

// ReadState is the outcome of a round: reads that joined it may be answered once the state machine
// has applied Index. Lost: leadership ended; all rounds up to Round that were not answered fail.
type ReadState struct {
	Round, Index uint64
	Lost         bool
}

// maxRounds bounds the rounds in flight; further reads gather in the one that is open.
const maxRounds = 16

func (r *reads) hasOutput() bool { return r.out.len() > 0 }

// ReadIndex joins the next read round. Its outcome is a ReadState with that round in a later Ready.
// ready: there is nothing to wait for, the read may be answered once Commit() is applied (a sole
// voter needs no round, but needs to have committed an entry of its term).
func (g *Group) ReadIndex() (round uint64, ready bool, err error) {
	if g.role != Leader {
		return 0, false, &NotLeaderError{Leader: g.leader}
	}
	if g.conf().soleVoter(g.cfg.ID) && g.committedInTerm() {
		return 0, true, nil
	}
	if planted.On(planted.ReadWithoutRound) {
		return 0, true, nil
	}
	r := &g.reads
	if r.open == 0 {
		r.last++
		r.open = r.last
	}
	g.sendDue = true
	return r.open, false, nil
}

// committedInTerm: an entry of the current term is committed, so commit is no older than that of any
// leader before.
func (g *Group) committedInTerm() bool {
	t, ok := g.log.term(g.log.commit)
	return ok && t == g.term
}

// openRound sends the open round if it may be sent. The index is taken here, not when reads joined:
// later is as good.
func (g *Group) openRound() {
	r := &g.reads
	settled := g.committedInTerm()
	if planted.On(planted.ReadBeforeTermCommit) {
		settled = true
	}
	if g.role != Leader || r.open == 0 || r.pending.len() >= maxRounds || !settled {
		return
	}
	r.pending.push(ReadState{Round: r.open, Index: g.log.commit})
	r.sent, r.open = r.open, 0
	if g.conf().soleVoter(g.cfg.ID) {
		g.confirmReads()
		return
	}
	g.heartbeat(r.sent)
}

// awaited is the round that periodic heartbeats carry, in case an earlier one was lost: the newest sent while somebody waits for
// its echo, 0 otherwise. So followers can tell an answer that somebody waits for from one that says no more than that they live.
func (g *Group) awaited() uint64 {
	waits := g.reads.pending.len() > 0
	for i := range g.peers {
		waits = waits || g.peers[i].proof != 0
	}
	if !waits {
		return 0
	}
	return g.reads.sent
}

// confirmReads answers all rounds that a quorum has echoed.
func (g *Group) confirmReads() {
	r := &g.reads
	confirmed := g.conf().quorumIndex(func(id uint64) uint64 {
		if id == g.cfg.ID {
			return r.sent
		}
		return g.peer(id).round
	})
	n := 0
	for n < r.pending.len() && r.pending.at(n).Round <= confirmed {
		r.out.push(*r.pending.at(n))
		n++
	}
	r.pending.pop(n)
	if n > 0 && r.open != 0 {
		g.sendDue = true
	}
}

// dropReads fails everything that has joined a round and is not answered.
func (g *Group) dropReads() {
	r := &g.reads
	if r.open != 0 || r.pending.len() > 0 {
		r.out.push(ReadState{Round: r.last, Lost: true})
	}
	r.open, r.sent = 0, 0
	r.pending.keep(0)
}

// Seconds returns the members that make a quorum together with this leader, each by itself; 0 is
// none. It has none before it knows the commit index.
func (g *Group) Seconds() (ids [2]uint64) {
	if g.role != Leader || !g.pairs || !g.committedInTerm() {
		return ids
	}
	c, n := g.conf(), 0
	for i := 0; i < len(g.peers) && n < len(ids); i++ {
		if p := &g.peers[i]; p.id != g.cfg.ID && !p.damaged && c.Voter(p.id) {
			ids[n] = p.id
			n++
		}
	}
	return ids
}

// pairs says whether id and one other are a quorum.
func (c *Conf) pairs(id uint64) bool {
	few := !c.Joint() && len(c.Voters) <= 3
	if planted.On(planted.SecondIsNoQuorum) {
		few = true
	}
	return few && c.Voter(id)
}

// Standing returns the term in which this node follows a leader whose word it may second, 0 if
// there is none. Only the leader knows the membership for sure: pairs spares it questions in vain.
func (g *Group) Standing() uint64 {
	if g.role != Follower || g.leader == 0 || g.damaged || g.installing || g.beatTerm != g.term || !g.pairs {
		return 0
	}
	return g.term
}

// LearnCommit says that the leader of term has committed everything up to index. A follower commits
// what its log is known to share with that leader's: at once, and the rest when it comes.
func (g *Group) LearnCommit(term, index uint64) {
	if g.role == Leader || g.damaged || term != g.term {
		return
	}
	if g.learnedTerm != term {
		g.learnedTerm, g.learned = term, 0
	}
	g.learned = max(g.learned, index)
	if g.equalTerm == term {
		g.commitTo(min(index, g.equalTo))
	}
}

// leaderCommit is the newest commit index that the leader of this term has told, commit among them.
func (g *Group) leaderCommit(commit uint64) uint64 {
	if g.learnedTerm != g.term {
		return commit
	}
	return max(commit, g.learned)
}
