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
//	q1 a1 -q2 a2 q2 a3        q1 a1 q2 a2 q2 a3 q4      the first q2, which stands where the deleted one stood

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
	deleted := map[[2]uint64]*occurrences{}
	for _, print := range history {
		text := textOf(print)
		if seq := removed[text]; seq > 0 && log.isDeleted(seq) {
			deleted[text] = &occurrences{deleted: seq}
		}
	}
	if len(deleted) == 0 {
		return
	}
	end := log.Last()
	if t.out.Cut > 0 {
		end = t.out.Cut - 1
	}
	log.findOccurrences(deleted, end)
	copies := slices.Concat(t.out.Purged, deletedCopies(history, deleted, log, end))
	slices.Sort(copies)
	t.out.Purged = slices.Compact(copies)
}

// occurrences are the places at which the log has the text of a deleted message.
type occurrences struct {
	deleted uint64 // the newest that was deleted
	// gone are that one and the earlier hidden ones. kept are those that the model may read. Both ascend.
	gone, kept []uint64
	// isRepeated says that the text is live, or was said again. The turn may be about to replace that message.
	isRepeated bool
}

// findOccurrences completes those of some texts, for a turn that keeps the live messages up to the place end.
func (l *storedLog) findOccurrences(texts map[[2]uint64]*occurrences, end uint64) {
	last := l.Last()
	for seq := last - min(last, MaxCompared) + 1; seq <= last; seq++ {
		found := texts[textOf(l.print(seq))]
		if found == nil {
			continue
		}
		place, isLive := l.op.View.Ext.Edits.Place(seq)
		switch {
		case isLive && place > end:
		case isLive:
			found.kept = append(found.kept, place)
		case seq > found.deleted: // it is on another branch by now, to which the user can return
			found.kept = append(found.kept, seq)
		default:
			found.gone = append(found.gone, seq)
			continue
		}
		found.isRepeated = true
	}
	for _, found := range texts {
		slices.Sort(found.kept) // an edit has a later seq than its place
	}
}

// deletedCopies returns the indexes of the copies of deleted messages in a history. If the log has such a text
// more than once, the neighbors of a copy say which one it is.
func deletedCopies(history []Print, deleted map[[2]uint64]*occurrences, log Log, end uint64) (copies []int) {
	others := slices.Clone(history)
	for i, print := range others {
		if deleted[textOf(print)] != nil {
			others[i] = Print{}
		}
	}
	// Each message stands after the place of the nearest earlier one that is live.
	after := Align(others, log, end)
	for i := range after {
		if i > 0 && (after[i] == 0 || others[i].IsBlank()) {
			after[i] = after[i-1]
		}
	}
	before := log.Last() + 1
	for i, print := range slices.Backward(history) {
		if i+1 < len(after) && after[i+1] != after[i] {
			before = after[i+1]
		}
		found := deleted[textOf(print)]
		if found != nil && found.takeCopy(after[i], before) {
			copies = append(copies, i)
		}
	}
	return copies
}

// takeCopy reports whether a resent message between two places is the copy of a deleted one. Call it for the
// newest first: each kept message accounts for one copy.
func (o *occurrences) takeCopy(after, before uint64) (isDeleted bool) {
	if !o.isRepeated {
		return true
	}
	older, _ := slices.BinarySearch(o.kept, before)
	if older > 0 && o.kept[older-1] > after {
		o.kept = o.kept[:older-1]
		return false
	}
	next, _ := slices.BinarySearch(o.gone, after+1)
	return next < len(o.gone) && o.gone[next] < before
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
