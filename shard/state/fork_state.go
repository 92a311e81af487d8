package state

import "github.com/fastpaca/context-store/ring"

// ForkState is the state that a fork reads from its source beside that of an export.
type ForkState struct {
	// Cleared are the last places of the earlier compactions that left nothing, ascending. A fork
	// that ends before the newest summary falls back to one of them.
	Cleared []uint64 `json:"cleared"`
	// Tally is that of an export, in the numbering of a fork of all messages. It may be empty.
	Tally string `json:"tally"`
}

// ForkState returns the state of v for a fork.
func (v *View) ForkState() ForkState {
	var s ForkState
	e := v.Ext
	for i := 1; i < len(e.Compactions); i++ {
		// A compaction begins where the summary that it replaces began, if there was one.
		c, next := &e.Compactions[i-1], &e.Compactions[i]
		leftNothing := next.From > c.To || next.To == 0
		if leftNothing && c.To > 0 && !e.Edited.restoredSince(c.Version) {
			s.Cleared = append(s.Cleared, c.To)
		}
	}
	seqs := forkSeqs{edits: e.Edits}
	s.Tally = v.exportTally(seqs.through)
	return s
}

// forkSeqs turns the places of a context into the seqs of its fork, which has no gaps.
type forkSeqs struct {
	edits      *ring.Edits
	place, seq uint64 // of the last call, so that ascending calls pass each edit once
}

// through returns the seq of the last message up to a place, 0 if there is none.
func (s *forkSeqs) through(place uint64) uint64 {
	if place < s.place {
		s.place, s.seq = 0, 0
	}
	s.seq += uint64(s.edits.Count(s.place+1, place))
	s.place = place
	return s.seq
}
