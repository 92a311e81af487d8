package state

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
)

// This file reads planned claims below state machine version 4.

// claimLoader reads the messages that no summary covers, oldest first.
type claimLoader struct {
	v       *View
	history History
	w       *Window

	next   uint64 // place of the next message
	msgs   []ring.HeadMsg
	tokens uint64
}

// newClaimLoader returns a loader that starts after the summary, or after the system messages.
func (v *View) newClaimLoader(history History, w *Window) *claimLoader {
	e := v.Ext
	l := &claimLoader{v: v, history: history, w: w, next: e.Origin()}
	w.s.Use(v.options())
	stored := e.window(&v.Header)
	lead := legacy.LeadEnd(&v.View, stored, &w.s) - 1
	for msg := range ring.Messages(&v.View, stored) {
		if lead--; lead < 0 || msg.Seq == 0 {
			break
		}
		if msg.Seq == e.Edits.Shown(l.next) {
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
	l.tokens += uint64(msg.Tokens)
	return ok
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
