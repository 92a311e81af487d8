package selector

import (
	"bytes"
	"hash/maphash"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// A tool may run while the model goes on, and answer more than once: "Started.", and later "3 tests
// failed." Such a later result stays where it has arrived. Every format can carry it, even without
// its call (package message). As stored it stays only if its own provider accepts it.
//
// The stored facts do not show any of this. So the messages are read, but only once a call or a
// result lacks its counterpart.

// history is what the served messages before some position say about each call.
type history struct {
	// The messages before position next of s.kept[stretch] are in calls.
	stretch, next int
	// calls has the newest result of each id, and position -1 for a call without one.
	calls   map[uint64]partAt
	results map[int][]resultFacts // of the messages that were read, by position
	running idList                // calls that have said that they run in the background
	denied  idList                // approvals that the user has denied
	parts   []pairedPart          // spares Selection.parts
}

// resultFacts describe a part that is a result.
type resultFacts struct {
	shape   message.Shape
	running bool
	alone   bool
	output  uint64 // a hash
}

func (h *history) reset() { *h = history{parts: h.parts} }

// staysLater reports whether a result that no call waits for is served. id is that of its call.
func (s *repairer) staysLater(at partAt, id uint64) bool {
	before, called := s.newestResult(at.pos, id)
	if !called {
		// The call may be among the messages that a cut or a summary has taken.
		if !s.opt.Rendered || s.gap > at.pos && !s.opt.Trimmed && !s.opt.Compacted && s.fixed == s.lead {
			return false
		}
		s.noteChange(at.pos + 2) // the next reply may have seen it with its call
		return true
	}
	if s.history.running.has(id) {
		return true
	}
	if before.pos < 0 { // it is too far from its call to be served there
		return s.opt.Rendered && id != 0
	}
	result, previous := s.resultAt(at), s.resultAt(before)
	sameStep := len(s.step.messages) > 0 && before.pos >= s.step.messages[0]
	switch {
	case sameStep && previous == result: // a retry has stored it twice
		return false
	case id == 0: // it may as well be the result of a call that was deleted
		return s.opt.Rendered && s.followsReply(at.pos)
	}
	return s.opt.Rendered || previous.running || result.shape == message.Gemini
}

// followsReply reports whether the message before pos is a reply without calls.
func (s *repairer) followsReply(pos int) bool {
	before := s.s.Down(pos - 1)
	return before >= s.fixed && !s.s.Hole(before) && s.s.Flags(before)&(odd&^ring.FlagItem|ring.FlagBegins|ring.FlagSystem) == 0
}

// newestResult returns the newest result with this id among the served messages before pos, and
// whether they have its call. pos must not decrease between calls.
func (s *repairer) newestResult(pos int, id uint64) (result partAt, called bool) {
	h := &s.history
	if h.calls == nil {
		h.calls = map[uint64]partAt{}
	}
	s.parts, h.parts = h.parts, s.parts
	for h.stretch < len(s.kept) {
		k := s.kept[h.stretch]
		h.next = s.s.Up(max(h.next, k.lo, s.fixed))
		if h.next >= pos {
			break
		}
		if h.next >= k.hi {
			h.stretch++
			continue
		}
		if !s.s.Hole(h.next) {
			s.addToHistory(h.next)
		}
		h.next++
	}
	s.parts, h.parts = h.parts, s.parts
	result, called = h.calls[id]
	return result, called
}

func (s *repairer) addToHistory(pos int) {
	calls := s.history.calls
	_, parts := s.look(pos)
	for i, p := range parts {
		_, called := calls[p.ID]
		if p.Kind == ring.PartCall {
			calls[p.ID] = partAt{pos: -1}
		} else if p.Kind == ring.PartResult && called {
			calls[p.ID] = partAt{pos, i}
		}
	}
}

var outputSeed = maphash.MakeSeed()

// resultAt describes a result. It reads each message once.
func (s *repairer) resultAt(at partAt) resultFacts {
	h := &s.history
	list, known := h.results[at.pos]
	if !known {
		for i, p := range s.partsOf(s.s.JSON(at.pos)) {
			output, isText := s.msg.OutputText(i)
			if !isText {
				output = p.Raw.Of(s.s.JSON(at.pos))
			}
			ties := s.msg.Ties(i)
			list = append(list, resultFacts{p.Shape, ties.Running, ties.Alone, maphash.Bytes(outputSeed, output)})
		}
		if h.results == nil {
			h.results = map[int][]resultFacts{}
		}
		h.results[at.pos] = list
	}
	if at.part >= len(list) {
		return resultFacts{}
	}
	return list[at.part]
}

// releaseRunning takes the calls that run in the background, or need no result, out of those that the
// step at hand waits for.
func (s *repairer) releaseRunning() {
	t := &s.step
	for _, pos := range t.messages {
		json := s.s.JSON(pos)
		if !bytes.Contains(json, []byte(`"async"`)) && !bytes.Contains(json, []byte(`_call"`)) {
			continue
		}
		for i, p := range s.partsOf(json) {
			ties := s.msg.Ties(i)
			if p.Kind == message.KindCall && (ties.Running || ties.Alone) && t.open.remove(p.ID) {
				t.finished = true
				s.history.running.add(p.ID)
			}
		}
	}
}

// releaseDenied is releaseRunning for the calls that the user has denied. Rendering gives them a
// result. As stored they have none, so no provider would accept them.
func (s *repairer) releaseDenied() {
	if !s.opt.Rendered {
		return
	}
	t := &s.step
	calls := map[uint64]uint64{} // by the id of their approval
	for _, pos := range t.messages {
		json := s.s.JSON(pos)
		if !bytes.Contains(json, []byte("approval")) {
			continue
		}
		for i := range s.partsOf(json) {
			a := s.msg.Approval(i)
			if a.Call != 0 {
				calls[a.ID] = a.Call
			}
			if call := calls[a.ID]; a.Denied && call != 0 && t.open.remove(call) {
				t.finished = true
				s.history.denied.add(a.ID)
			}
		}
	}
}
