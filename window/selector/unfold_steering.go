package selector

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// What a user says to steer a run of the AI SDK is stored inside a reply. Unfolded, it is a question like
// any other. So a steered message is unfolded as far back as the dialogue goes, and not only near the cut.

// knownSteering is what earlier reads have found in the log.
type knownSteering struct {
	searched ring.Range // places; a message that an edit has put there is searched each time
	found    []uint64
}

func (k *knownSteering) excludes(place uint64) bool {
	_, found := slices.BinarySearch(k.found, place)
	return !found && k.searched.From <= place && place <= k.searched.To
}

// findSteeredRuns adds the steered messages from position lo on to the runs that are unfolded.
func (s *Selection) findSteeredRuns(lo int) {
	u, m, inLog := &s.unfolding, s.opt.Memo, len(s.s.Head)
	var known, now knownSteering
	remembers := m != nil && len(s.s.Holes) == 0 && m.steering.searched.To <= s.s.Last
	if remembers {
		known = m.steering
	}
	for pos := lo; pos < s.s.Len(); pos = s.s.Up(pos + 1) {
		isOriginal := pos >= inLog && s.s.At(pos) == s.s.Seq(pos)
		if isOriginal && known.excludes(s.s.Seq(pos)) || !s.hasSteering(pos) {
			continue
		}
		if isOriginal {
			now.found = append(now.found, s.s.Seq(pos))
		}
		if r := s.splitAt(pos); r != nil {
			u.runs = append(u.runs, placedRun{run: r, tokens: s.s.Tokens(pos), stored: pos})
		}
	}
	if remembers && s.s.Last <= m.last { // a preview may hide messages that stay
		now.searched = ring.Range{From: s.s.Seq(max(lo, inLog)), To: s.s.Last}
		m.steering = now
	}
	slices.SortFunc(u.runs, func(a, b placedRun) int { return a.stored - b.stored })
	u.runs = slices.CompactFunc(u.runs, func(a, b placedRun) bool { return a.stored == b.stored })
}

// hasSteering reports whether the message at pos is a reply with words of the user.
func (s *reader) hasSteering(pos int) bool {
	if s.s.Hole(pos) || s.facts(pos)&(ring.FlagBegins|ring.FlagSystem|ring.FlagToolResult|ring.FlagItem) != 0 {
		return false
	}
	// A large message may be on disk, and is mostly one result or one text. So it counts only if the
	// model speaks in it too, which the facts can rule out.
	isLarge := s.s.Size(pos) >= ring.LargeMessage
	if isLarge && s.hasOneCountedPart(pos) {
		return false
	}
	return s.ask(pos, memoSteered, func(json []byte) bool {
		if !bytes.Contains(json, []byte(`steering-message"`)) || !s.read(json) || !isSteered(&s.msg) {
			return false
		}
		return !isLarge || slices.ContainsFunc(s.msg.Parts, isModelOutput)
	})
}

func isModelOutput(p message.Part) bool {
	return p.Kind == message.KindCallResult || p.Kind == message.KindText && !p.Empty
}

// hasOneCountedPart reports whether the facts show that only one part of the message at pos has tokens.
func (s *reader) hasOneCountedPart(pos int) bool {
	parts, counted := 0, 0
	r := ring.ReadAux(s.s.AuxOn(pos))
	for part, ok := r.Next(); ok; part, ok = r.Next() {
		parts++
		if part.Tokens > 0 {
			counted++
		}
	}
	return s.s.Flags(pos)&trusted == trusted && (parts < 2 || counted == 1)
}
