package turn

import (
	"slices"

	"github.com/fastpaca/context-store/store/turn/record"
)

// A side request or a stale tab may omit a message that the next request has again. No command puts a hidden
// message back in its place, so the model must then read the request. But it must not read a resent message
// that the back end has deleted. The live view does not tell these apart, so the record of a turn lists
// what turns have hidden since the one before.

// maxRecordedHidden bounds the ranges of Record.Hidden. The leader's memory has the older ones.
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
		l.leader.hiders.Put(l.seqKey(seq), gatewayWriter)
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

// wasHidden reports whether a turn has hidden a message with this text.
func (l *storedLog) wasHidden(print Print) bool {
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
	return slices.ContainsFunc(l.gone[textOf(print)], l.isHiddenByTurn)
}

// isHiddenByTurn is wasHidden for a message that has left the live view.
func (l *storedLog) isHiddenByTurn(seq uint64) bool {
	hider := l.leader.hiders.Get(l.seqKey(seq))
	if hider != unknownWriter {
		return hider == gatewayWriter
	}
	later, ok := l.recordThatHides(seq)
	if !ok {
		return false
	}
	hider = backEndWriter
	if later <= l.Last() {
		hider = gatewayWriter
	}
	if l.err == nil {
		l.leader.hiders.Put(l.seqKey(seq), hider)
	}
	return hider == gatewayWriter
}

// recordThatHides returns the seq of the record that lists a hidden seq, or the next seq of the log if none does.
func (l *storedLog) recordThatHides(seq uint64) (later uint64, ok bool) {
	for later = seq + 1; later <= l.Last(); later++ {
		if !l.print(later).hides {
			continue
		}
		hidden, ok := l.hiddenByRecord(later)
		if !ok {
			return 0, false
		}
		if hidden.Has(seq) {
			break
		}
	}
	return later, true
}

// hiddenByRecord returns Record.Hidden of a message. It reads each only once, however many seqs are sought.
func (l *storedLog) hiddenByRecord(seq uint64) (hidden record.Seqs, ok bool) {
	if hidden, ok = l.recordedHidden[seq]; ok {
		return hidden, true
	}
	json, ok := l.history.Lookup(seq)
	if !ok {
		return nil, false
	}
	if r := record.Of(json); r != nil && r.Seq == seq {
		hidden = r.Hidden
	}
	if l.recordedHidden == nil {
		l.recordedHidden = map[uint64]record.Seqs{}
	}
	l.recordedHidden[seq] = hidden
	return hidden, true
}

// lastHiding returns the end of the turn that has hidden the newest question or reply between two places.
func (l *storedLog) lastHiding(after, before uint64) (seq uint64, found bool) {
	for place := before - 1; place > after && before-place <= maxSoughtTurn; place-- {
		if l.Down(place) != place && !l.print(place).IsBlank() && l.isHiddenByTurn(place) {
			return l.recordThatHides(place)
		}
	}
	return 0, false
}
