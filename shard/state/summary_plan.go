package state

import (
	"encoding/binary"
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
)

// A planned claim has a token limit, and starts right after the summary even if the policy has cut
// the messages there. Those may have left the memory of some replicas, so the state machine cannot
// choose where the claim ends: the leader plans that, and the command carries the result. From
// RulesKeep on.

const (
	// claimMessagesMax and claimBytesMax bound a planned claim whatever its token limit.
	claimMessagesMax = 10_000
	claimBytesMax    = 32 << 20
	// Under the policy "summarize", the newest 1/recentShare of the trigger stays out of a claim,
	// and less than 1/leastShare of it is not worth a model call.
	recentShare, leastShare = 3, 4
)

// flagPlanned marks a claim that ends with: through u64 | seen u64. Only appends use its bit
// otherwise.
const flagPlanned = flagFirstSeq

// EncodePlannedClaim appends a command that claims the messages through a place, which PlanClaim
// has returned for the version seen. If through is 0, the command fails with ConflictSummarized
// and the context is no longer due.
func EncodePlannedClaim(dst, id []byte, ttlMs, through, seen uint64) []byte {
	dst = binary.LittleEndian.AppendUint64(appendHeader(dst, kindClaim, flagPlanned, id, 0), ttlMs)
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, through), seen)
}

// claimLoader reads the messages that no summary covers, oldest first.
type claimLoader struct {
	v       *View
	history History
	w       *Window

	next   uint64 // place of the next message
	msgs   []ring.HeadMsg
	tokens uint64
	bytes  int

	leadTokens uint64 // of the system messages at the start, which stay beside a summary
}

// newClaimLoader returns a loader that starts after the summary, or after the system messages.
func (v *View) newClaimLoader(history History, w *Window) *claimLoader {
	e := v.Ext
	l := &claimLoader{v: v, history: history, w: w, next: e.origin()}
	w.s.Use(v.options())
	stored := e.window(&v.Header)
	lead := legacy.LeadEnd(&v.View, stored, &w.s) - 1
	for msg := range ring.Messages(&v.View, stored) {
		if lead--; lead < 0 || msg.Seq == 0 {
			break
		}
		if l.leadTokens += uint64(msg.Tokens); msg.Seq == e.Edits.Shown(l.next) {
			l.next = e.Edits.Up(l.next + 1)
		}
	}
	return l
}

// at returns the message at a place of the live view.
func (l *claimLoader) at(place uint64) (ring.HeadMsg, bool) {
	seq := l.v.Ext.Edits.Shown(place)
	if seq >= l.v.First {
		return l.v.HeadMsg(seq), true
	}
	return l.w.load(l.history, seq)
}

// loadNext adds the next message to l.msgs.
func (l *claimLoader) loadNext() bool {
	msg, ok := l.at(l.next)
	l.msgs, l.next = append(l.msgs, msg), l.v.Ext.Edits.Up(l.next+1)
	l.tokens, l.bytes = l.tokens+uint64(msg.Tokens), l.bytes+len(msg.JSON)
	return ok
}

func (l *claimLoader) atEnd() bool { return l.next > l.v.Last }

func (l *claimLoader) full() bool {
	return len(l.msgs) > claimMessagesMax || l.bytes > claimBytesMax && len(l.msgs) > 1
}

func (l *claimLoader) place(i int) uint64 {
	place, _ := l.v.Ext.Edits.Place(l.msgs[i].Seq)
	return place
}

// recent returns the place from which on the live view has at most so many tokens. It is that of
// the newest message at least.
func (l *claimLoader) recent(tokens uint64) (place uint64, ok bool) {
	edits := l.v.Ext.Edits
	place = edits.Down(l.v.Last)
	for at, n := place, 0; at >= l.next && n < claimMessagesMax; at, n = edits.Down(at-1), n+1 {
		msg, ok := l.at(at)
		if !ok || uint64(msg.Tokens) > tokens {
			return place, ok
		}
		place, tokens = at, tokens-uint64(msg.Tokens)
	}
	return place, true
}

// PlanClaim returns the place through which a claim should reach so that its messages, with the
// current summary, have at most limit tokens. It is 0 if there is too little to summarize. A claim
// ends before an exchange or a step, and so exceeds the limit where one step is too large. w is
// working memory. ok is false if history has failed.
func (v *View) PlanClaim(history History, limit uint64, w *Window) (through uint64, ok bool) {
	l := v.newClaimLoader(history, w)
	e, keep := v.Ext, uint64(0)
	split := claimSplit{room: limit - min(limit, tokensOf(e.Head.SummaryMsgs())), least: 1}
	if e.Config.Policy.Summarize {
		// A long system prompt leaves less of the trigger for the conversation.
		trigger := v.RestoreTokens()
		space := max(trigger-min(trigger, l.leadTokens), trigger/leastShare)
		keep, split.least = space/recentShare, max(min(space, limit)/leastShare, 1)
	}
	recent, ok := l.recent(keep)
	if !ok {
		return 0, false
	}
	// Bounded: each round loads more, and count ends the search at claimMessagesMax.
	for ahead := 0; ; ahead = 2*ahead + 64 {
		// The message that passes the limit is loaded too, since it may begin a step. Further
		// rounds look for the end of an oversized step.
		for n := len(l.msgs) + ahead; !l.atEnd() && !l.full() && (l.tokens <= split.room || len(l.msgs) < n); {
			if !l.loadNext() {
				return 0, false
			}
		}
		split.old = len(l.msgs)
		for split.old > 0 && l.place(split.old-1) >= recent {
			split.old--
		}
		if split.old < len(l.msgs) && tokensOf(l.msgs[:split.old]) < split.least {
			return 0, true
		}
		switch n := split.count(l.msgs, w.s.Boundaries(l.msgs), l.full()); {
		case n > 0:
			return l.place(n - 1), true
		case l.atEnd():
			return 0, true
		}
	}
}

// claimSplit chooses the end of a claim among loaded messages.
type claimSplit struct {
	room, least uint64 // the most and the fewest tokens that are wanted
	old         int    // the number of messages before the recent ones
}

// count returns how many of msgs to claim, 0 if more must be loaded. If full is set, no more can
// be, and it returns at least 1.
func (s claimSplit) count(msgs []ring.HeadMsg, boundaries []legacy.Boundary, full bool) int {
	var best, exchange int
	var tokens, bestTokens, exchangeTokens uint64
	for n := 1; n < len(msgs); n++ {
		if tokens += uint64(msgs[n-1].Tokens); boundaries[n] == legacy.NoBoundary {
			continue
		}
		if (tokens > s.room || n > s.old) && bestTokens >= s.least {
			break
		}
		if best, bestTokens = n, tokens; boundaries[n] == legacy.BeforeExchange {
			exchange, exchangeTokens = n, tokens
		}
	}
	switch {
	case exchangeTokens >= max(s.least, bestTokens/2):
		return exchange
	case bestTokens >= s.least, full && best > 0:
		return best
	case full:
		return len(msgs) - 1
	}
	return 0
}

func tokensOf(msgs []ring.HeadMsg) (tokens uint64) {
	for i := range msgs {
		tokens += uint64(msgs[i].Tokens)
	}
	return tokens
}

// ClaimedWindow fills w with the messages of v's claim, which is a planned one: the summary, and
// the live view from there through the claim's end. If forProvider is set, tool calls and results
// that lack their counterpart are left out, as from any window. It returns false if history has
// failed.
func (v *View) ClaimedWindow(history History, forProvider bool, w *Window) bool {
	e := v.Ext
	l := v.newClaimLoader(history, w)
	for l.next <= e.Claim.Through {
		if !l.loadNext() {
			return false
		}
	}
	summary := e.Head.SummaryMsgs()
	head := &ring.Head{Msgs: slices.Concat(summary, l.msgs), Summary: len(summary), Tokens: tokensOf(summary) + l.tokens}
	if !forProvider {
		head.Summary = len(head.Msgs) // a selection does not look into a summary
	}
	w.s.Use(legacy.Options{Keep: true})
	legacy.SelectThrough(&v.View, ring.Window{Head: head, LiveFrom: v.Last + 1, Used: head.Tokens, Edits: e.Edits}, e.Claim.Through, &w.s)
	w.units, w.keeps, w.Version = true, false, v.Version
	w.Used, w.Messages = w.s.Used, w.s.Messages
	return true
}
