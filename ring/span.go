package ring

import "slices"

// span numbers the messages of a window: positions 0 to len(head)-1 are the head, the rest are the
// places of the log from seq from on. Holes have a position, too, and so have places whose message
// was replaced or removed. There may be a million of the latter in a row: up and down step over
// them.
type span struct {
	t     Tail
	head  []HeadMsg
	holes []uint64 // ascending, all in [from, last]
	edits *Edits
	from  uint64 // place of position len(head)
	last  uint64 // the newest place that has a message

	near    entry  // the page that was looked at last
	nearEnd uint64 // the seq after its last message

	lead, summary int       // of the head
	covers        [2]uint64 // seqs that the summary stands for
}

func newSpan(t *Tail, w Window) span {
	s := span{t: *t, edits: w.Edits, from: min(max(w.LiveFrom, t.first()), t.last+1), last: t.last}
	if s.edits != nil {
		s.last = max(s.edits.Down(s.last), s.from-1)
	}
	if w.Head != nil {
		s.head, s.holes = w.Head.Msgs, w.Head.Holes
		s.holes = s.holesFrom(s.from)
		to, _ := slices.BinarySearch(s.holes, s.last+1)
		s.holes = s.holes[:to]
		s.lead, s.summary = w.Head.Lead, w.Head.Summary
		s.covers = [2]uint64{w.Head.SummaryFrom, w.Head.SummaryTo}
	}
	return s
}

// len returns the number of positions, holes included.
func (s *span) len() int { return len(s.head) + int(s.last+1-s.from) }

// up returns the first position from pos on that an edit has not emptied.
func (s *span) up(pos int) int {
	if s.edits == nil || pos < len(s.head) {
		return pos
	}
	return s.pos(s.edits.Up(s.seq(pos)))
}

// down returns the last position up to pos that an edit has not emptied, -1 if there is none.
func (s *span) down(pos int) int {
	if s.edits == nil || pos < len(s.head) {
		return pos
	}
	return len(s.head) - 1 + int(max(s.edits.Down(s.seq(pos)), s.from-1)+1-s.from)
}

// run returns the end of the messages from lo on, up to hi, that lie side by side in the log.
func (s *span) run(lo, hi int) int {
	switch {
	case s.edits == nil:
		return hi
	case lo < len(s.head):
		return min(hi, len(s.head))
	}
	from, to := s.edits.Run(s.seq(lo), s.seq(hi)-1)
	return lo + int(to+1-from)
}

// count returns the number of messages.
func (s *span) count() int {
	return len(s.head) + s.edits.Count(s.from, s.last) - len(s.holes)
}

// newest returns where the newest n messages begin, 0 where there are no more.
func (s *span) newest(n int) int {
	pos := s.len()
	if s.edits == nil {
		pos -= n
		for i := len(s.holes) - 1; i >= 0 && s.pos(s.holes[i]) >= pos; i-- {
			pos--
		}
		return max(pos, 0)
	}
	for n > 0 && pos > len(s.head) {
		if pos = s.down(pos - 1); pos < len(s.head) {
			pos++
			break
		}
		side := 1 // messages that are counted at once
		if len(s.holes) == 0 {
			from, to := s.edits.runBack(s.seq(pos), s.from)
			side = min(n, int(to+1-from))
		} else if s.hole(pos) {
			continue
		}
		pos, n = pos+1-side, n-side
	}
	return max(pos-n, 0)
}

// place returns where the message at a position stands in the history, 0 for one of a summary.
func (s *span) place(pos int) uint64 {
	if pos >= len(s.head) {
		return s.seq(pos)
	}
	place, _ := s.edits.Place(s.head[pos].Seq)
	return place
}

// at returns the seq of the message at a position of the log.
func (s *span) at(pos int) uint64 {
	seq := s.seq(pos)
	if s.edits == nil {
		return seq
	}
	return s.edits.Shown(seq)
}

// seq returns the place at a position of the log. It is the seq of the message there unless that
// has replaced another.
func (s *span) seq(pos int) uint64 { return s.from + uint64(pos-len(s.head)) }

// pos returns the position of a live seq.
func (s *span) pos(seq uint64) int { return len(s.head) + int(seq-s.from) }

func (s *span) holesFrom(seq uint64) []uint64 {
	i, _ := slices.BinarySearch(s.holes, seq)
	return s.holes[i:]
}

func (s *span) hole(pos int) bool {
	if pos < len(s.head) {
		return false
	}
	if s.edits != nil && s.at(pos) == 0 {
		return true
	}
	if len(s.holes) == 0 {
		return false
	}
	_, is := slices.BinarySearch(s.holes, s.seq(pos))
	return is
}

// slot returns the page and the slot of a seq in memory. Selections look at neighbors, which mostly
// share a page.
func (s *span) slot(seq uint64) (page, slot) {
	if seq < s.near.first || seq >= s.nearEnd {
		i := s.t.find(seq)
		s.near, s.nearEnd = s.t.pages[i], s.t.end(i)
	}
	return s.near.page, s.near.page.slot(int(seq - s.near.first))
}

func (s *span) flags(pos int) uint16 {
	if pos < len(s.head) {
		return s.head[pos].Flags
	}
	_, slot := s.slot(s.at(pos))
	return slot.flags()
}

func (s *span) aux(pos int) []byte {
	if pos < len(s.head) {
		return s.head[pos].Aux
	}
	_, aux, _ := s.t.Message(s.at(pos))
	return aux
}

// auxOn returns the aux of the message at pos and what follows it; a walk of AuxReader ends where it ends.
func (s *span) auxOn(pos int) []byte {
	if pos < len(s.head) {
		return s.head[pos].Aux
	}
	page, slot := s.slot(s.at(pos))
	if slot.flags()&FlagAux == 0 {
		return nil
	}
	return page[slot.start()+slot.len()+1:]
}

func (s *span) tokens(pos int) uint32 {
	if pos < len(s.head) {
		return s.head[pos].Tokens
	}
	seq := s.at(pos)
	return uint32(s.t.Cum(seq) - s.t.Cum(seq-1))
}

func (s *span) json(pos int) []byte {
	if pos < len(s.head) {
		return s.head[pos].JSON
	}
	seq := s.at(pos)
	if !s.t.has(seq) {
		return nil
	}
	// Tail.Message would also walk the aux, which is as long as the message has parts.
	page, slot := s.slot(seq)
	end := slot.start() + slot.len()
	return page[slot.start():end:end]
}

func (s *span) message(pos int) HeadMsg {
	if pos < len(s.head) {
		return s.head[pos]
	}
	return s.t.HeadMsg(s.at(pos))
}

// sum returns the tokens of the positions [lo, hi), holes left out.
func (s *span) sum(lo, hi int) (n uint64) {
	for ; lo < min(hi, len(s.head)); lo++ {
		n += uint64(s.head[lo].Tokens)
	}
	if lo >= hi {
		return n
	}
	from, to := s.seq(lo), s.seq(hi)-1
	n += s.t.Cum(to) - s.t.Cum(from-1)
	for _, h := range s.holesFrom(from) {
		if h > to {
			break
		}
		n -= s.t.Cum(h) - s.t.Cum(h-1)
	}
	if s.edits != nil {
		n -= s.edited(from, to)
	}
	return n
}

// edited returns how many tokens fewer the places from .. to have than the log there. It may wrap
// around.
func (s *span) edited(from, to uint64) (n uint64) {
	e := s.edits
	for r, i, _ := e.away(from); r.To > 0 && r.From <= to; r = e.Range(i) {
		n += s.t.Cum(min(r.To, to)) - s.t.Cum(max(r.From, from)-1)
		i++
	}
	for i := e.moved(from); i < len(e.Moved) && e.Moved[i].Place <= to; i++ {
		seq := e.Moved[i].Seq
		n -= s.t.Cum(seq) - s.t.Cum(seq-1)
	}
	return n
}

// total returns the tokens from the beginning of the log through the newest message, as far as they
// still count: of what was replaced before the live part they do not matter.
func (s *span) total() uint64 {
	if s.edits == nil {
		return s.t.Cum(s.last)
	}
	return s.t.Cum(s.t.last) - s.edited(s.from, s.t.last)
}

// suffix returns the smallest position in [lo, hi] such that the messages of [position, hi) have at most room tokens.
// Behind the head it is one binary search for every run between holes.
func (s *span) suffix(lo, hi int, room uint64) int {
	end, live := hi, max(lo, len(s.head))
	for holes := s.holes; end > live; {
		from, to := s.seq(live), s.seq(end)-1
		if s.edits != nil {
			at := s.down(end - 1)
			if at < live {
				end = live
				break
			}
			place := s.seq(at)
			if from, to = s.edits.runBack(place, from); to != place { // it has replaced another message
				tokens := uint64(s.tokens(at))
				if tokens > room {
					return at + 1
				}
				room, end = room-tokens, at
				continue
			}
		}
		i, _ := slices.BinarySearch(holes, to+1)
		holes = holes[:i]
		run := from
		if i > 0 && holes[i-1] >= from {
			run = holes[i-1] + 1
		}
		if run > to { // to is a hole
			end = s.pos(to)
			continue
		}
		start := s.t.suffix(run, to, room)
		if start > run {
			return s.pos(start)
		}
		room -= s.t.Cum(to) - s.t.Cum(run-1)
		end = s.pos(run)
	}
	for ; end > lo && uint64(s.head[end-1].Tokens) <= room; end-- {
		room -= uint64(s.head[end-1].Tokens)
	}
	return end
}

// next returns the first position in [lo, hi) that is no hole and has one of the tool flags.
func (s *span) next(lo, hi int, flags uint16) (pos int, ok bool) {
	for ; lo < min(hi, len(s.head)); lo++ {
		if s.head[lo].Flags&flags != 0 {
			return lo, true
		}
	}
	for lo < hi {
		seq, ok := s.t.nextFlagged(s.seq(lo), min(s.seq(hi)-1, s.t.tool), flags)
		if !ok {
			break
		}
		if lo = s.pos(seq); !s.hole(lo) {
			return lo, true
		}
		lo++
	}
	return 0, false
}

// prev returns the last position in [0, hi) that is no hole and has one of the tool flags.
func (s *span) prev(hi int, flags uint16) (pos int, ok bool) {
	for hi > len(s.head) {
		seq, ok := s.t.prevFlagged(s.from, min(s.seq(hi)-1, s.t.tool), flags)
		if !ok {
			break
		}
		if hi = s.pos(seq); !s.hole(hi) {
			return hi, true
		}
	}
	for hi = min(hi, len(s.head)) - 1; hi >= 0; hi-- {
		if s.head[hi].Flags&flags != 0 {
			return hi, true
		}
	}
	return 0, false
}
