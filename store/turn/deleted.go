package turn

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// A client may resend a message that the back end has deleted. The window lacks it, but the model reads the
// request if the client owns or has changed its history. So such a copy leaves the request like that of a
// purged message. Only its exact hash identifies it, and it does not change where the request is placed:
//
//	stored                    sent                      removed
//	q1 a1 -q2 a2              q1 a1' q2 a2 q3           q2
//	q1 a1 -q2 a2              q1 a1 a2 q2               nothing: the user says it again
//	q1 a1 -q2 a2 q2 a3        q1 a1 a2 q2 a3 q4         nothing: the context has that text again

// removeDeleted adds the copies of deleted messages to Window.Purged.
func (t *planner) removeDeleted() {
	// A client that names no context may delete each response, and continue with its own history.
	if t.op.View.Ext == nil || t.op.View.Ext.Edited == nil || t.Mode == Append || t.Thread == Extension {
		return
	}
	history := t.resentHistory()
	if len(history) == 0 {
		return
	}
	log := t.log() // a message that cannot be read fails no turn for that
	removed := log.removedTexts()
	isDeleted := map[[2]uint64]bool{}
	for _, print := range history {
		text := textOf(print)
		if seq := removed[text]; seq > 0 && log.isDeleted(seq) {
			isDeleted[text] = true
		}
	}
	if len(isDeleted) == 0 {
		return
	}
	last := log.Last()
	for seq := last - min(last, MaxCompared) + 1; seq <= last; seq++ {
		text := textOf(log.print(seq))
		_, isLive := t.op.View.Ext.Edits.Place(seq)
		// A later message with the text may be on another branch by now, to which the user can return.
		if isDeleted[text] && (isLive || seq > removed[text]) {
			delete(isDeleted, text)
		}
	}
	copies := slices.Clone(t.out.Purged)
	for i, print := range history {
		if isDeleted[textOf(print)] {
			copies = append(copies, i)
		}
	}
	slices.Sort(copies)
	t.out.Purged = slices.Compact(copies)
}

// resentHistory returns the request up to its last reply that has input after it. The user may say anything
// again, and a prefill is the program's own.
func (t *planner) resentHistory() []Print {
	prints := t.inputPrints()
	hasInput := t.AllHistory
	for i, print := range slices.Backward(prints) {
		if print.reply && hasInput {
			return prints[:i+1]
		}
		hasInput = hasInput || !print.reply && !print.IsBlank()
	}
	return nil
}

// removedTexts returns the messages that the remembered edits have removed one by one: for each text the
// newest seq. A turn that replaces messages stores others, and a rewrite removes a range.
func (l *storedLog) removedTexts() map[[2]uint64]uint64 {
	removed := map[[2]uint64]uint64{}
	isRange := func(r ring.Range) bool { return r.To > r.From }
	for _, edit := range l.op.View.Ext.Edited.Traces {
		if edit.First > 0 || len(edit.Erased) > 0 || slices.ContainsFunc(edit.Gone, isRange) {
			continue
		}
		for _, r := range edit.Gone {
			if r.From+MaxCompared <= l.Last() {
				continue
			}
			if print := l.print(r.From); !print.IsBlank() {
				removed[textOf(print)] = max(removed[textOf(print)], r.From)
			}
		}
	}
	return removed
}

// isDeleted reports whether the back end has removed one of those messages, and not the gateway.
func (l *storedLog) isDeleted(seq uint64) bool {
	return l.Declined(seq) == Print{} && l.removalOf(seq) == deletion
}
