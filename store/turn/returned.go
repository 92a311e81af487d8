package turn

import "slices"

// A user who returns to an earlier branch resends messages that a turn has replaced, and this turn stores them
// again. Each copy names its original, as in shown_again.go, so a purge by either seq finds both:
//
//	stored                sent               the turn stores
//	q1 a1 q2 (a2) a2'     q1 a1 q2 a2 q3     a2 as a copy, and q3
//	q1 a1 (q2 a2) q2' a3  q1 a1 q2           q2 as a copy

// findReturned sets Window.Returned. A message that cannot be read fails no turn for that.
func (t *planner) findReturned() {
	if t.op.View.Ext == nil || t.Mode == Append || t.out.Place != Here {
		return
	}
	input := t.out.Unpurged(t.Input, t.out.First+len(t.out.Originals))
	// A lone message that replaces nothing is the user's own, even if its words were deleted just before.
	if t.out.Cut == 0 && len(input) < 2 {
		return
	}
	replaced := t.replacedByText()
	if len(replaced) == 0 {
		return
	}
	originals := make([]uint64, len(input))
	// Among equal texts, the last sent one is the copy of the newest stored one.
	for i, print := range slices.Backward(t.leader.prints.OfAll(input)) {
		seqs := replaced[textOf(print)]
		isNewInput := t.out.Cut == 0 && i == len(input)-1
		if len(seqs) > 0 && !isNewInput {
			originals[i] = seqs[len(seqs)-1]
			replaced[textOf(print)] = seqs[:len(seqs)-1]
		}
	}
	if first := slices.IndexFunc(originals, func(seq uint64) bool { return seq > 0 }); first >= 0 {
		t.out.Returned = originals[first:]
	}
}

// replacedByText returns the seqs of the messages after the last one that the turn keeps, by their texts.
// An equal message before that one belongs to another part of the conversation.
func (t *planner) replacedByText() map[[2]uint64][]uint64 {
	log, edits := t.log(), t.op.View.Ext.Edits
	kept := t.out.Anchor
	if t.out.Cut > 0 {
		kept = edits.Down(t.out.Cut - 1)
	}
	isTaken := map[uint64]bool{}
	for _, seq := range t.out.Originals {
		isTaken[seq] = true
	}
	seqs := map[[2]uint64][]uint64{}
	last := log.Last()
	for seq := max(kept, last-min(last, MaxCompared)) + 1; seq <= last; seq++ {
		place, isLive := edits.Place(seq)
		stays := isLive && place <= kept // as the edit of an earlier message does
		if stays || isTaken[seq] {
			continue
		}
		if text := textOf(log.print(seq)); text != [2]uint64{} {
			seqs[text] = append(seqs[text], seq)
		}
	}
	return seqs
}
