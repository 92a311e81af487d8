package turn

import (
	"cmp"
	"slices"
)

// With FullHistory, a user may hide a message and show it again later. No command puts a message back in its
// place, so the turn stores the history again from there, like another branch:
//
//	stored                    sent                     the turn stores
//	q1 a1 (q2 a2) q3 a3       q1 a1 q2 a2 q3 a3 q4     q2 a2 q3 a3 q4, in the place of q3 a3
//	q1 a1 (q2 a2) q3 a3 note  q1 a1 q2 a2 q3 a3 q4     q4, since the note would be lost
//
// In the second case the model reads the request, unless that has a text which the back end has removed. Each copy
// names its original, so that a purge or a deletion by any of its seqs finds the others.

// maxStoredAgain and maxStoredAgainBytes bound what one return stores. A purge finds the copies only if they
// share one write. Past a limit the message stays hidden, as in the second case.
const maxStoredAgain, maxStoredAgainBytes = MaxInput, 4 << 20

// copiesPerLive bounds the copies that returns leave in the log, for each live message. A user who hides and
// shows all the time would otherwise make the log grow with the square of the chat. Past the bound the message
// stays hidden too, until the chat has grown.
const copiesPerLive = 4

// branch is a point from which a turn stores the request again.
type branch struct {
	first int    // the index of the first sent message after it
	kept  uint64 // the last place before it
}

// noteReturn records that the request has a hidden message in an interval.
func (d *differ) noteReturn(s *interval) {
	if d.returns {
		return
	}
	d.returns = true
	switch {
	case !s.opensRequest():
		d.returnsAt = &branch{first: int(s.older.sent.at), kept: s.older.stored.at}
	case len(s.stored) == 0: // otherwise nothing says which of those precede it
		d.returnsAt = &branch{kept: s.newer.stored.at - 1}
	}
}

// canStoreAgain reports whether storing the request from found.returnsAt on loses no live message, and
// brings back none that the back end has removed.
func (f *follower) canStoreAgain(found *changes, match *Result) bool {
	from := found.returnsAt
	if from == nil || found.incomplete || match.Input == Suspect {
		return false
	}
	if again := f.turn.Input[from.first:]; len(again) > maxStoredAgain || sizeOf(again) > maxStoredAgainBytes {
		return false
	}
	// The model may not read a request that has a removed text, so only copies can give it the message.
	if found.outdatedBefore == 0 && f.hasManyCopies() {
		return false
	}
	purged := f.turn.out.Purged
	hasPurged := len(purged) > 0 && slices.Max(purged) >= from.first
	if hasPurged || len(f.turn.out.Merged) > 0 || found.outdatedBefore > from.first {
		return false
	}
	// The user has removed or changed these anyway. But an edit keeps the files that the request lacks.
	dispensable := map[uint64]bool{}
	for _, place := range slices.Concat(found.hidden, match.OmittedPrompts) {
		dispensable[place] = f.writerOf(place) == gatewayWriter
	}
	for _, c := range found.edits {
		dispensable[c.place] = !found.lacksFiles
	}
	sent := map[[2]uint64]bool{}
	for _, print := range f.turn.inputPrints()[from.first:] {
		sent[textOf(print)] = true
	}
	live := map[[2]uint64]bool{}
	for place := f.Down(match.end(f) - 1); place > from.kept; place = f.Down(place - 1) {
		shown := f.Shown(place)
		live[textOf(shown)] = true
		if !shown.empty && !sent[textOf(shown)] && !dispensable[place] {
			return false
		}
		// A copy would lack the id and the metadata of the back end's message or edit.
		if f.isBackEnds(f.op.View.Ext.Edits.Shown(place)) {
			return false
		}
	}
	// A purge does not search for copies past a message that stays, such as a note.
	isOutOfReach := func(print Print) bool {
		gone := f.goneCopies(print)
		return !print.IsBlank() && !live[textOf(print)] && len(gone) > 0 && slices.Max(gone) < f.Down(from.kept)
	}
	resent := f.turn.inputPrints()[from.first:match.First]
	return !slices.ContainsFunc(resent, isOutOfReach) && !slices.ContainsFunc(resent, f.wasOmittedEdit)
}

// hasManyCopies reports whether the compared part of the log has reached copiesPerLive. Only texts of the request
// count, so replies that were regenerated do not.
func (f *follower) hasManyCopies() bool {
	copies := 0
	counted := map[[2]uint64]bool{}
	for _, print := range f.turn.inputPrints() {
		if !print.IsBlank() && !counted[textOf(print)] {
			counted[textOf(print)] = true
			copies += len(f.goneCopies(print))
		}
	}
	oldest := f.Last() - min(f.Last(), MaxCompared) + 1
	return copies > copiesPerLive*f.op.View.Ext.Edits.Count(oldest, f.Last())
}

// findOriginals returns Window.Originals. Among equal texts, the n-th sent one is the copy of the n-th stored one.
func (t *planner) findOriginals(log *storedLog, match *Result, from *branch) []uint64 {
	prints := t.inputPrints()
	indexes := map[[2]uint64][]int{}
	for i := from.first; i < match.First; i++ {
		if text := textOf(prints[i]); text != [2]uint64{} {
			indexes[text] = append(indexes[text], i)
		}
	}
	type original struct{ place, seq uint64 }
	live := map[[2]uint64][]original{}
	for place := log.Down(match.end(log) - 1); place > from.kept; place = log.Down(place - 1) {
		text := textOf(log.Shown(place))
		live[text] = append(live[text], original{place, t.op.View.Ext.Edits.Shown(place)})
	}
	originals := make([]uint64, match.First-from.first)
	for text, sent := range indexes {
		// The newest hidden ones stand for those that the live view lacks.
		stored := live[text]
		for _, seq := range slices.Backward(log.goneCopies(prints[sent[0]])) {
			if len(stored) < len(sent) && seq > log.Down(from.kept) {
				stored = append(stored, original{seq, seq})
			}
		}
		slices.SortFunc(stored, func(a, b original) int { return cmp.Compare(a.place, b.place) })
		for n, o := range stored[:min(len(stored), len(sent))] {
			originals[sent[n]-from.first] = o.seq
		}
	}
	return originals
}
