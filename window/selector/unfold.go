package selector

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// The step is the unit of cutting, but the cutter knows only messages. So where a window with runs
// has to be cut, it is unfolded: each step of a run becomes a message. The cutter plans that window
// like any other. Its plan is then folded back: a run stays if one of its steps does, and is served
// without the others. The repairer and the output see stored messages only.
//
// Runs that are older than any tail stay folded, unless the user has steered them. At most their final
// reply is served (thinned).

// unfolding is the memory of unfold and fold.
type unfolding struct {
	runs []placedRun
	head ring.Head // of the unfolded window; it reaches through the last run
	end  int       // the stored position after that head

	// The large messages and steps of head lack their JSON, which is read from stored on demand.
	stored  ring.Span
	sources []source

	kept    []stretch // scratch of fold
	savings []saving
}

// placedRun is a run with its position in the stored window, and its first in the unfolded one.
type placedRun struct {
	*run
	tokens        uint32
	stored, first int
}

// source says where a message of an unfolded window comes from.
type source struct {
	stored int // a position
	step   int // counted from 1; 0 for a whole message
	run    int // of a step: an index of unfolding.runs
}

// JSON implements ring.Absent.
func (u *unfolding) JSON(pos int, use ring.Use) []byte {
	from := u.sources[pos]
	json := u.stored.JSONFor(from.stored, use)
	if from.step == 0 {
		return json
	}
	return u.runs[from.run].steps[from.step-1].build(json)
}

// Size implements ring.Absent.
func (u *unfolding) Size(pos int) int {
	from := u.sources[pos]
	if from.step == 0 {
		return u.stored.Size(from.stored)
	}
	return u.runs[from.run].steps[from.step-1].size()
}

// release lets go of the messages.
func (u *unfolding) release() {
	clear(u.runs)
	clear(u.head.Msgs)
	u.runs = u.runs[:0]
	u.stored = ring.Span{}
	u.head = ring.Head{Msgs: u.head.Msgs[:0]}
}

// unfold begins a selection from the unfolded form of w, which s has just cut as it is stored. If
// no cut under the ceiling can fall into a run, it returns false and leaves that plan.
func (s *Selection) unfold(t *ring.Tail, w ring.Window, ceiling uint64) (_ ring.Window, ok bool) {
	u := &s.unfolding
	u.release()
	horizon := s.s.Down(s.suffix(s.fixed, s.s.Len(), s.lookBack(ceiling)) - 1)
	// The messages of a summary stay whole, also where the cutter has taken it for the chat.
	first := max(s.fixed, s.s.Lead+s.s.Summary)
	horizon = s.s.Up(max(horizon, first))
	s.findRuns(horizon)
	// Only the AI SDK has steering, so other conversations are spared the search.
	if tool := s.search.newestTool; tool >= 0 && s.holdsSteps(tool) {
		s.findSteeredRuns(s.s.Up(max(s.after(s.dialogueReach(horizon)-1), first)))
	}
	// The steps of a recounted message would have its old count.
	u.runs = slices.DeleteFunc(u.runs, func(r placedRun) bool { return s.less(r.stored, r.stored+1) > 0 })
	if len(u.runs) == 0 {
		return w, false
	}
	u.end = max(u.runs[len(u.runs)-1].stored+1, len(s.s.Head))
	u.head.Lead, u.head.Summary = s.s.Lead, s.s.Summary
	u.stored = s.s
	u.sources = s.fillHead(horizon)
	w = s.with(w, u.head, u.end)
	u.end = min(s.s.Pos(w.LiveFrom), s.s.Len()) // past the holes and emptied places there
	s.begin(t, w)
	s.sources, s.s.Absent = u.sources, u
	return w, true
}

// findRuns finds the runs from position lo on. Most conversations have none, and then a read
// searches only the messages that are new.
func (s *Selection) findRuns(lo int) {
	u, m := &s.unfolding, s.opt.Memo
	remembers := m != nil && s.s.Edits == nil && len(s.s.Holes) == 0
	inLog := max(lo, len(s.s.Head))
	for pos := lo; pos < s.s.Len(); pos = s.s.Up(pos + 1) {
		if remembers && pos >= inLog && m.hasNoRun(s.s.Seq(pos)) {
			pos = s.s.Pos(min(m.noRun.To, m.last))
			continue
		}
		if r := s.runAt(pos); r != nil {
			u.runs = append(u.runs, placedRun{run: r, tokens: s.s.Tokens(pos), stored: pos})
		}
	}
	if remembers && len(u.runs) == 0 {
		m.noRun = ring.Range{From: s.s.Seq(inLog), To: min(s.s.Last, m.last)}
	}
}

// fillHead gathers the messages of the unfolded head, and returns their sources. It skips the
// middle of a very long window, where the cutter looks only for the newest question and compaction.
func (s *Selection) fillHead(horizon int) []source {
	u := &s.unfolding
	start := len(s.s.Head) + leadMax + pinReach // messages before the middle
	middleEnd := s.s.Up(s.after(s.s.Edits.Back(s.s.Place(horizon), searchMax) - 1))
	wanted := [...]int{s.newestUser(s.fixed), s.compaction(s.s.Len()), middleEnd}
	slices.Sort(wanted[:])

	sources, runs := s.sources[:0], u.runs
	for pos := s.s.Up(0); pos < u.end; pos = s.s.Up(pos + 1) {
		if len(sources) >= start && pos < middleEnd {
			next, _ := slices.BinarySearch(wanted[:], pos)
			pos = wanted[next]
		}
		switch {
		case len(runs) > 0 && runs[0].stored == pos:
			runs[0].first = len(sources)
			for i, step := range runs[0].steps {
				u.head.Msgs = append(u.head.Msgs, step.HeadMsg)
				sources = append(sources, source{stored: pos, step: i + 1, run: len(u.runs) - len(runs)})
			}
			runs = runs[1:]
		case !s.s.Hole(pos):
			u.head.Msgs = append(u.head.Msgs, s.s.Facts(pos))
			sources = append(sources, source{stored: pos})
		}
	}
	return sources
}

// storedAt returns the position in the stored window for one in the unfolded window.
func (s *Selection) storedAt(pos int) int {
	if pos < len(s.sources) {
		return s.sources[pos].stored
	}
	return s.unfolding.end + pos - len(s.sources)
}

// fold turns the plan of the unfolded window into one of w, the stored window.
func (s *Selection) fold(t *ring.Tail, w ring.Window) {
	s.foldSizes()
	s.foldStandIns()
	s.tail = s.storedAt(s.tail)
	changed := s.storedAt(s.changed)
	if s.stepAt(s.changed) > 1 {
		changed++ // thinking is omitted from whole messages
	}
	s.changed = 0
	s.noteChange(changed)

	s.open(ring.NewSpan(t, w))
	s.findFixed(w.Head)
	u := &s.unfolding
	u.kept, s.kept = s.kept, u.kept[:0]
	for _, k := range u.kept {
		for ; k.lo < min(k.hi, len(s.sources)); k.lo++ {
			s.keepJoined(s.storedAt(k.lo), s.storedAt(k.lo)+1)
		}
		if k.lo < k.hi {
			s.keepJoined(s.storedAt(k.lo), s.storedAt(k.hi))
		}
	}
	s.sources = s.sources[:0]
}

// foldSizes moves the savings and recounts to stored positions. Each run gets one saving at most.
func (s *Selection) foldSizes() {
	u := &s.unfolding
	folded := u.savings[:0]
	for _, v := range s.savings {
		if s.stepAt(v.pos) == 0 {
			v.pos = s.storedAt(v.pos)
			folded = append(folded, v)
		}
	}
	for _, r := range u.runs {
		if v := s.join(r); v.less > 0 {
			folded = append(folded, v)
		}
	}
	slices.SortFunc(folded, func(a, b saving) int { return b.pos - a.pos })
	u.savings, s.savings = s.savings, folded
	s.sumSavings(0)
	s.thins = s.thins[:0]
	for i := range s.recounts {
		s.recounts[i].pos = s.storedAt(s.recounts[i].pos)
	}
}

// join writes a run with the steps that stay, as they are served. It saves nothing if the run is
// unchanged, or left out.
func (s *Selection) join(r placedRun) saving {
	v := saving{pos: r.stored, less: uint64(r.tokens), from: len(s.reduced)}
	stays := false
	for i := range r.steps {
		if s.served(r.first + i) {
			v.less -= s.sum(r.first+i, r.first+i+1)
			stays = true
		}
	}
	if v.less == 0 || !stays {
		return saving{}
	}
	s.reduced = append(s.reduced, r.before...)
	for i, step := range r.steps {
		// Steps before the tail may stay too: signed thinking, a compaction block, the user's words.
		if !s.served(r.first + i) {
			v.lose(step.parts)
			continue
		}
		at, reduced := s.savingAt(r.first + i)
		if reduced {
			v.how = max(v.how, s.savings[at].how)
		}
		if reduced || step.JSON != nil {
			s.reduced = append(s.reduced, r.partsOf(s.json(r.first+i))...)
		} else {
			s.reduced = append(s.reduced, step.raw.Of(s.unfolding.stored.JSON(r.stored))...)
		}
		s.reduced = append(s.reduced, ',')
	}
	s.reduced[len(s.reduced)-1] = ']'
	s.reduced = append(s.reduced, r.after...)
	s.finishReduced(&v, r.tokens)
	return v
}
