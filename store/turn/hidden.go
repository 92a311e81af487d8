package turn

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/store/turn/record"
)

// A request may omit a message that a later one has again, and the model must then read it. But it must not
// read a resent message that the back end has deleted. The live view does not tell these apart, so the record
// of a turn lists what turns have hidden since the one before.

// removal says why a message has left the live view.
type removal uint8

const (
	// unknownRemoval is that of a message whose later records cannot be read.
	unknownRemoval removal = iota
	omission               // by a resent history; Record.Hidden has it
	rewrite                // by a turn; Record.Replaced has it
	deletion               // by the back end, as far as the records tell
)

// maxRecordedHidden bounds the ranges of Record.Hidden, and of Record.Replaced.
const maxRecordedHidden = 256

// unrecorded are the hidden seqs that no record has yet, as after a failed call.
type unrecorded struct {
	seqs record.Seqs
	// lastSeq is the end of the log when the newest of them was hidden.
	lastSeq uint64
}

// noteHidden follows the command that has hidden these seqs.
func (l *storedLog) noteHidden(seqs []uint64) {
	if len(seqs) == 0 {
		return
	}
	for _, seq := range seqs {
		l.leader.removals.Put(l.seqKey(seq), omission)
	}
	all := l.unrecordedSeqs().With(seqs)
	all = slices.Clone(all[max(len(all)-maxRecordedHidden, 0):])
	l.leader.unrecorded.Put(l.identity, unrecorded{seqs: all, lastSeq: l.Last()})
}

// unrecordedSeqs returns Record.Hidden for the next turn.
func (l *storedLog) unrecordedSeqs() record.Seqs {
	pending := l.leader.unrecorded.Get(l.identity)
	if pending.seqs == nil {
		return nil
	}
	for seq := pending.lastSeq + 1; seq <= min(l.Last(), pending.lastSeq+MaxCompared); seq++ {
		if l.print(seq).hides {
			l.leader.unrecorded.Put(l.identity, unrecorded{})
			return nil
		}
	}
	return pending.seqs
}

// replacedSeqs returns Record.Replaced. Hiding the newest exchange looks like an edit of its question.
func (t *planner) replacedSeqs() (seqs record.Seqs) {
	if t.Mode != FullHistory || t.out.Cut == 0 {
		return nil
	}
	edits := t.op.View.Ext.Edits
	for _, r := range ring.Without(edits.Cut(t.out.Cut, t.out.LastSeq), edits.Gone()) {
		seqs = append(seqs, [2]uint64{r.From, r.To})
	}
	return seqs[max(len(seqs)-maxRecordedHidden, 0):]
}

// goneCopies returns the seqs of the messages with this text that have left the live view.
func (l *storedLog) goneCopies(print Print) []uint64 {
	if l.gone == nil {
		l.gone = map[[2]uint64][]uint64{}
		oldest := l.Last() - min(l.Last(), MaxCompared) + 1
		for _, r := range l.op.View.Ext.Edits.Gone() {
			for seq := max(r.From, oldest); seq <= r.To; seq++ {
				text := textOf(l.print(seq))
				l.gone[text] = append(l.gone[text], seq)
			}
		}
	}
	return l.gone[textOf(print)]
}

// wasOmitted reports whether a turn has hidden a message with this text, because its request lacked it.
func (l *storedLog) wasOmitted(print Print) bool {
	return slices.ContainsFunc(l.goneCopies(print), func(seq uint64) bool { return l.removalOf(seq) == omission })
}

// wasOmittedEdit is wasOmitted for a message that the back end had edited, if only to rate it.
func (l *storedLog) wasOmittedEdit(print Print) bool {
	return slices.ContainsFunc(l.goneCopies(print), func(seq uint64) bool { return l.removalOf(seq) == omission && l.isBackEnds(seq) })
}

// isShownAgain reports whether turns have hidden a text, and the back end has deleted no copy of it.
func (l *storedLog) isShownAgain(print Print) bool {
	if l.wasOmittedEdit(print) { // the version before that edit may have the same text, and would seem deleted
		return true
	}
	mayBeDeleted := func(seq uint64) bool { return l.removalOf(seq) != omission && l.removalOf(seq) != rewrite }
	return len(l.goneCopies(print)) > 0 && !slices.ContainsFunc(l.goneCopies(print), mayBeDeleted)
}

// removalOf returns why the message with a seq has left the live view.
func (l *storedLog) removalOf(seq uint64) removal {
	found := l.leader.removals.Get(l.seqKey(seq))
	if found != unknownRemoval {
		return found
	}
	found, _ = l.searchRemoval(seq)
	if l.err == nil {
		l.leader.removals.Put(l.seqKey(seq), found)
	}
	return found
}

// searchRemoval reads the records after a seq. later is the seq of the one that lists it, or the next of the log.
func (l *storedLog) searchRemoval(seq uint64) (found removal, later uint64) {
	for later = seq + 1; later <= l.Last(); later++ {
		if !l.print(later).hides {
			continue
		}
		r := l.recordAt(later)
		switch {
		case r == nil:
			return unknownRemoval, 0
		case r.Hidden.Has(seq):
			return omission, later
		case r.Replaced.Has(seq):
			return rewrite, later
		}
	}
	return deletion, later
}

// recordAt returns the record of a message, or nil if that cannot be read. It reads each only once, however
// many seqs are sought.
func (l *storedLog) recordAt(seq uint64) *record.Record {
	if l.records[seq] != nil {
		return l.records[seq]
	}
	json, ok := l.history.Lookup(seq)
	if !ok {
		return nil
	}
	r := record.Of(json)
	if r == nil || r.Seq != seq { // a client's copy lists nothing
		r = &record.Record{}
	}
	if l.records == nil {
		l.records = map[uint64]*record.Record{}
	}
	l.records[seq] = r
	return r
}

// lastHiding returns the end of the turn that has omitted the newest question or reply between two places.
func (l *storedLog) lastHiding(after, before uint64) (seq uint64, found bool) {
	for place := before - 1; place > after && before-place <= maxSoughtTurn; place-- {
		if l.Down(place) != place && !l.print(place).IsBlank() && l.removalOf(place) == omission {
			_, seq = l.searchRemoval(place)
			return seq, seq > 0
		}
	}
	return 0, false
}
