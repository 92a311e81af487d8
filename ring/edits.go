package ring

import (
	"cmp"
	"slices"
	"sort"
)

// Edits say how a history reads after messages were replaced and removed. The log itself keeps
// every message at its seq. People and models see the live view: places in ascending order, each
// with the message that stands there.
//
//	log       1  2  3  4  5  6          5 has replaced 2, and 6 has replaced 4
//	places    1  2  3  4  5  6
//	live view 1  5  3  .  .  6          Away 2, 4-5; Moved 5 to place 2
//
// A message that replaces the end of the live view keeps its own place, so that an answer that
// grows under one id costs no more than one range. A nil *Edits is a history without edits.
//
// Edits are immutable once they have been given to anybody. Newer ones share the older ranges with
// them, and may stand behind what they see of Away.
type Edits struct {
	// Away are the seqs that do not stand at their own place: ascending ranges, never next to each
	// other. Last is the newest of them, apart because it is the one that grows; To 0: none.
	Away  []Range
	Last  Range
	Moved []Move // messages that stand at the place of an older one, by place

	bySeq []Move // Moved, ordered by seq
}

// Range is a run of seqs, both ends included.
type Range struct{ From, To uint64 }

// Move is a message that stands at the place of an older one.
type Move struct{ Place, Seq uint64 }

// NewEdits makes Edits of all ranges and moves, which it takes over. Whether they can be is for
// Valid to say.
func NewEdits(away []Range, moved []Move) *Edits {
	e := &Edits{Away: away, Moved: moved, bySeq: slices.Clone(moved)}
	slices.SortFunc(e.bySeq, func(a, b Move) int { return cmp.Compare(a.Seq, b.Seq) })
	if n := len(away) - 1; n >= 0 {
		e.Away, e.Last = away[:n], away[n]
	}
	return e
}

// Ranges returns Away with Last, in memory of its own.
func (e *Edits) Ranges() []Range {
	if e.Empty() {
		return nil
	}
	return append(slices.Clip(slices.Clone(e.Away)), e.Last)
}

// Empty says whether the history reads as the log does.
func (e *Edits) Empty() bool { return e == nil || e.Last.To == 0 }

// Equal says whether two histories read alike.
func (e *Edits) Equal(o *Edits) bool {
	if e.Empty() || o.Empty() {
		return e.Empty() && o.Empty()
	}
	return e.Last == o.Last && slices.Equal(e.Away, o.Away) && slices.Equal(e.Moved, o.Moved)
}

// Len is what Edits cost in memory and in each copy: the number of ranges and moves.
func (e *Edits) Len() int {
	if e == nil {
		return 0
	}
	return len(e.Away) + 1 + len(e.Moved)
}

// away returns the first range that ends at seq or behind it, whose number is i, and whether seq is
// in it. Without one it is the zero Range.
func (e *Edits) away(seq uint64) (r Range, i int, in bool) {
	if e == nil {
		return r, 1, false
	}
	n := len(e.Away)
	switch {
	case e.Last.To < seq:
		return r, n + 1, false
	case n == 0 || e.Away[n-1].To < seq: // as most edits and reads are near the end
		i = n
	default:
		i = sort.Search(n, func(i int) bool { return e.Away[i].To >= seq })
	}
	r = e.Range(i)
	return r, i, r.To > 0 && r.From <= seq
}

// Left reports whether the message that was appended at a place is no longer there.
func (e *Edits) Left(place uint64) bool {
	_, _, in := e.away(place)
	return in
}

// Range returns range i of the seqs that do not stand at their own place, the zero Range behind the
// last.
func (e *Edits) Range(i int) Range {
	switch {
	case e == nil:
	case i < len(e.Away):
		return e.Away[i]
	case i == len(e.Away):
		return e.Last
	}
	return Range{}
}

// moved returns the index of the first move to this place or one behind it.
func (e *Edits) moved(place uint64) int {
	return sort.Search(len(e.Moved), func(i int) bool { return e.Moved[i].Place >= place })
}

// Shown returns the seq of the message that stands at a place, 0 if there is none.
func (e *Edits) Shown(place uint64) (seq uint64) {
	if e == nil {
		return place
	}
	if _, _, away := e.away(place); !away {
		return place
	}
	if i := e.moved(place); i < len(e.Moved) && e.Moved[i].Place == place {
		return e.Moved[i].Seq
	}
	return 0
}

// Place returns where a message stands; ok is false if it was replaced or removed.
func (e *Edits) Place(seq uint64) (place uint64, ok bool) {
	if e == nil {
		return seq, true
	}
	if _, _, away := e.away(seq); !away {
		return seq, true
	}
	if i, moved := e.moveOf(seq); moved {
		return e.bySeq[i].Place, true
	}
	return 0, false
}

// moveOf returns the index in bySeq of the move of a message.
func (e *Edits) moveOf(seq uint64) (i int, found bool) {
	return slices.BinarySearchFunc(e.bySeq, seq, func(m Move, seq uint64) int { return cmp.Compare(m.Seq, seq) })
}

// Up returns the first place from this one on that has a message. Behind the newest edit every
// place counts, also one that has no message yet.
func (e *Edits) Up(place uint64) uint64 {
	if e == nil {
		return place
	}
	r, _, away := e.away(place)
	if !away {
		return place
	}
	if i := e.moved(place); i < len(e.Moved) && e.Moved[i].Place <= r.To {
		return e.Moved[i].Place
	}
	return r.To + 1
}

// Down returns the last place up to this one that has a message, 0 if there is none.
func (e *Edits) Down(place uint64) uint64 {
	if e == nil {
		return place
	}
	r, _, away := e.away(place)
	if !away {
		return place
	}
	if i := e.moved(place + 1); i > 0 && e.Moved[i-1].Place >= r.From {
		return e.Moved[i-1].Place
	}
	return r.From - 1
}

// Run returns the messages that stand side by side from a place on, which must have one, and are
// neighbours in the log, too: their seqs from .. to. to is last at most.
func (e *Edits) Run(place, last uint64) (from, to uint64) {
	if e == nil {
		return place, last
	}
	r, _, away := e.away(place)
	if away {
		seq := e.Shown(place)
		return seq, seq
	}
	if r.To > 0 {
		last = min(last, r.From-1)
	}
	return place, last
}

// runBack is Run for the messages up to a place, first being the first place that counts.
func (e *Edits) runBack(place, first uint64) (from, to uint64) {
	_, i, away := e.away(place)
	if away {
		seq := e.Shown(place)
		return seq, seq
	}
	if i > 0 {
		first = max(first, e.Range(i-1).To+1)
	}
	return first, place
}

// Back returns the place where the newest n messages up to a place begin, 1 if there are no more.
func (e *Edits) Back(place, n uint64) uint64 {
	if e == nil {
		return place + 1 - min(place, n)
	}
	place = e.Down(place)
	if place == 0 || n > place {
		return 1
	}
	// It walks the ranges and the moves without searching, since a thread of a graph has thousands.
	_, i, inRange := e.away(place)
	moves := e.Moved[:e.moved(place+1)]
	if !inRange {
		i = min(i, len(e.Away)+1) - 1
	}
	// Bounded: it returns after the oldest range.
	for ; ; i-- {
		var r Range
		if i >= 0 {
			r = e.Range(i)
		}
		if place > r.To {
			side := place - r.To
			if side >= n {
				return place + 1 - n
			}
			n -= side
		}
		if r.To == 0 {
			return 1
		}
		for len(moves) > 0 && moves[len(moves)-1].Place >= r.From {
			if n <= 1 {
				return moves[len(moves)-1].Place + 1 - n
			}
			n--
			moves = moves[:len(moves)-1]
		}
		place = r.From - 1
	}
}

// Count returns how many messages stand at the places from .. to.
func (e *Edits) Count(from, to uint64) int {
	if from > to {
		return 0
	}
	n := int(to - from + 1)
	if e == nil {
		return n
	}
	for r, i, _ := e.away(from); r.To > 0 && r.From <= to; r = e.Range(i) {
		n -= int(min(r.To, to) - max(r.From, from) + 1)
		i++
	}
	return n + e.moved(to+1) - e.moved(from)
}

// Cut returns the messages from a place on, up to the newest seq, last: those that a Cut there
// takes out of the live view, and older ones that are out of it already.
func (e *Edits) Cut(place, last uint64) (gone []Range) {
	var stay []uint64 // newer messages that stand before the place
	if e != nil {
		for _, m := range e.Moved[:e.moved(place)] {
			if m.Seq >= place {
				stay = append(stay, m.Seq)
			}
		}
	}
	slices.Sort(stay)
	for _, seq := range append(stay, last+1) {
		if seq > place {
			gone = append(gone, Range{place, seq - 1})
		}
		place = seq + 1
	}
	return gone
}

// Editor makes new Edits out of old ones.
type Editor struct {
	e Edits
	// The lists are shared with older Edits until they are changed, and then copied once.
	ownsAway, ownsMoves bool
}

// Edit begins with e, which may be nil.
func (e *Edits) Edit() *Editor {
	if e == nil {
		return &Editor{}
	}
	return &Editor{e: *e}
}

// Done returns the result. The editor must not be used afterwards.
func (d *Editor) Done() *Edits { return &d.e }

// Moved says whether seq, the newest message that Replace has put, stands at another's place.
func (d *Editor) Moved(seq uint64) bool { return d.e.Last.To == seq }

// hide takes the seqs from .. to from their places. It costs no more than they are if they lie at
// the end.
func (d *Editor) hide(from, to uint64) {
	e := &d.e
	end := uint64(0) // of the ranges before the last
	if n := len(e.Away); n > 0 {
		end = e.Away[n-1].To
	}
	switch {
	case e.Last.To == 0:
		e.Last = Range{from, to}
	case from > e.Last.To+1:
		e.Away = append(e.Away, e.Last)
		e.Last = Range{from, to}
	case to+1 >= e.Last.From && (end == 0 || from > end+1):
		e.Last = Range{min(from, e.Last.From), max(to, e.Last.To)}
	default:
		if !d.ownsAway {
			e.Away, d.ownsAway = slices.Clip(e.Away), true // the next append copies it
		}
		list := append(e.Away, e.Last)
		i := sort.Search(len(list), func(i int) bool { return list[i].To+1 >= from })
		next := i
		for ; next < len(list) && list[next].From <= to+1; next++ {
			from, to = min(from, list[next].From), max(to, list[next].To)
		}
		list = slices.Replace(list, i, next, Range{from, to})
		e.Away, e.Last = list[:len(list)-1], list[len(list)-1]
	}
}

// ownMoves prepares the moves for a change.
func (d *Editor) ownMoves() {
	if !d.ownsMoves {
		d.e.Moved, d.e.bySeq = slices.Clone(d.e.Moved), slices.Clone(d.e.bySeq)
		d.ownsMoves = true
	}
}

// dropMoves removes the moves for which gone returns true.
func (d *Editor) dropMoves(gone func(Move) bool) {
	if slices.ContainsFunc(d.e.Moved, gone) {
		d.ownMoves()
		d.e.Moved = slices.DeleteFunc(d.e.Moved, gone)
		d.e.bySeq = slices.DeleteFunc(d.e.bySeq, gone)
	}
}

// RemoveAll takes the messages of ascending ranges from the live view, as far as they are there.
func (d *Editor) RemoveAll(seqs []Range) {
	d.dropMoves(func(m Move) bool { return Overlap(seqs, m.Seq, m.Seq) })
	if all := Union(d.e.Ranges(), seqs); len(all) > 0 {
		d.e.Away, d.e.Last = all[:len(all)-1], all[len(all)-1]
		d.ownsAway = true
	}
}

// Remove takes the message from the live view. It returns false if it is not there.
func (d *Editor) Remove(seq uint64) bool {
	place, ok := d.e.Place(seq)
	if !ok {
		return false
	}
	d.clear(place, seq)
	return true
}

// clear takes the message seq from its place.
func (d *Editor) clear(place, seq uint64) {
	if place == seq {
		d.hide(seq, seq)
		return
	}
	d.ownMoves()
	i := d.e.moved(place)
	d.e.Moved = slices.Delete(d.e.Moved, i, i+1)
	i, _ = d.e.moveOf(seq)
	d.e.bySeq = slices.Delete(d.e.bySeq, i, i+1)
}

// Cut takes everything from a place on from the live view; last is the newest seq of the log.
func (d *Editor) Cut(place, last uint64) {
	d.dropMoves(func(m Move) bool { return m.Place >= place })
	if place <= last {
		d.hide(place, last)
	}
}

// Replace puts the newest message of the log, seq, in the place of the message old. It returns
// false if that is not in the live view. A message that replaces the last one of the live view
// keeps its own place, provided that the place of old is not before the beginning of the window,
// from.
func (d *Editor) Replace(old, seq, from uint64) bool {
	place, ok := d.e.Place(old)
	if !ok {
		return false
	}
	d.clear(place, old)
	if place >= from && d.e.Up(place) >= seq {
		return true
	}
	d.hide(seq, seq)
	d.ownMoves()
	d.e.Moved = slices.Insert(d.e.Moved, d.e.moved(place), Move{place, seq})
	d.e.bySeq = append(d.e.bySeq, Move{place, seq})
	return true
}

// Valid says whether a reader may rely on e: it was loaded from a file, and last is the newest seq
// of the log.
func (e *Edits) Valid(last uint64) bool {
	if e == nil {
		return true
	}
	before := uint64(0) // the end of the last range, and one behind it
	for i := range len(e.Away) + 1 {
		r := e.Range(i)
		if r.To == 0 && len(e.Away) == 0 {
			break
		}
		if r.From <= before || r.To < r.From || r.To > last {
			return false
		}
		before = r.To + 1
	}
	place := uint64(0)
	seqs := make([]uint64, 0, len(e.Moved))
	for _, m := range e.Moved {
		_, _, from := e.away(m.Place)
		_, _, to := e.away(m.Seq)
		if m.Place <= place || m.Seq <= m.Place || !from || !to {
			return false
		}
		place = m.Place
		seqs = append(seqs, m.Seq)
	}
	slices.Sort(seqs)
	return len(slices.Compact(seqs)) == len(e.Moved)
}

// Standing returns those of the seqs that are in the live view. Ranges may be long: what stands at
// no place costs nothing.
func (e *Edits) Standing(seqs []Range) (list []uint64) {
	for _, r := range seqs {
		for place := e.Up(r.From); place <= r.To; place = e.Up(place + 1) {
			if e.Shown(place) == place {
				list = append(list, place)
			}
		}
	}
	if e == nil {
		return list
	}
	for _, m := range e.Moved {
		if Overlap(seqs, m.Seq, m.Seq) {
			list = append(list, m.Seq)
		}
	}
	return list
}

// Trim returns r without the messages at its ends that are not in the live view. ok is false if it has no other.
func (e *Edits) Trim(r Range) (_ Range, ok bool) {
	if away, _, in := e.away(r.From); in {
		i, _ := e.moveOf(r.From)
		r.From = away.To + 1
		if i < len(e.bySeq) {
			r.From = min(r.From, e.bySeq[i].Seq)
		}
	}
	if away, _, in := e.away(r.To); in {
		i, _ := e.moveOf(r.To + 1)
		r.To = away.From - 1
		if i > 0 {
			r.To = max(r.To, e.bySeq[i-1].Seq)
		}
	}
	return r, r.From <= r.To
}

// Gone returns the messages that are not in the live view.
func (e *Edits) Gone() []Range {
	if e == nil {
		return nil
	}
	var moved []Range
	for _, m := range e.Moved {
		moved = append(moved, Range{m.Seq, m.Seq})
	}
	return Without(e.Ranges(), Union(moved, nil))
}
