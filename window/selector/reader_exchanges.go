package selector

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// begins reports whether an exchange begins at pos.
func (s *reader) begins(pos int) bool {
	if s.s.Hole(pos) {
		return false
	}
	s.spend(1)
	flags := s.s.Flags(pos)
	if Generation > 0 || flags&(trusted|ring.FlagBlank) != trusted { // rare, and slower
		flags = s.facts(pos)
	}
	return flags&ring.FlagBegins != 0
}

// newestOf returns where a search backward from hi begins, if the log says that the newest message
// of the wanted kind is seq. An edit may have removed that one, or moved it to an older place.
func (s *reader) newestOf(seq uint64, hi int) int {
	if seq < s.s.From {
		return min(hi, len(s.s.Head)) - 1
	}
	return s.s.Down(min(hi-1, s.s.Pos(seq)))
}

// newestUser returns the position of the newest message that begins an exchange, -1 if there is
// none from lo on.
func (s *reader) newestUser(lo int) int {
	n := s.s.Len()
	pos := s.newestOf(s.s.Tail.NewestBegin(), n)
	if n > len(s.s.Head) && s.s.Tail.NewestBegin() < s.s.From && s.s.Tail.Slot(s.s.From).Flags&ring.FlagRead == 0 {
		pos = n - 1 // the log knows nothing of messages that were stored without facts
	}
	for left := searchMax; pos >= lo; pos = s.s.Down(pos - 1) {
		if s.begins(pos) {
			return pos
		}
		left--
		if left == 0 {
			pos = min(pos, len(s.s.Head))
		}
	}
	return -1
}

// nextUser returns the first position in [lo, hi) that begins an exchange, hi if there is none.
func (s *reader) nextUser(lo, hi int) int {
	for lo < hi && !s.begins(lo) {
		lo = s.s.Up(lo + 1)
	}
	return min(lo, hi)
}

// userBefore returns the last position in [lo, hi) that begins an exchange, or -1 if the limit
// newest messages have none.
func (s *reader) userBefore(hi, lo, limit int) int {
	for pos := s.s.Down(hi - 1); pos >= lo && limit > 0; pos, limit = s.s.Down(pos-1), limit-1 {
		if s.begins(pos) {
			return pos
		}
	}
	return -1
}

// previousExchange returns where the exchange before the question at user begins, at least lo. It
// is user if there is none.
func (s *reader) previousExchange(lo, user int) int {
	if user < lo {
		return user
	}
	// A greeting has no question, nor has the rest of an exchange after its summary.
	return max(s.userBefore(user, lo, searchMax), s.s.Up(lo))
}

// firstUser returns the position where a window begins that needs no cut. Some providers refuse a
// list that begins with the model: for their messages it is the first user message, if there is
// one.
func (s *reader) firstUser(lo, hi int) int {
	first := s.s.Up(lo)
	if !s.opt.Trimmed { // a greeting, or the rest of an exchange after its summary
		return lo
	}
	if first >= hi || s.begins(first) || s.s.Flags(first)&ring.FlagCompaction != 0 || s.newestUser(lo) < 0 {
		return lo
	}
	if lo > s.lead && s.begins(lo-1) { // a summary that a user tells is a beginning
		return lo
	}
	user := s.nextUser(first, hi)
	if s.wantsUserFirst(first, user) {
		return user
	}
	return lo
}

// cannotBegin reports whether a provider would reject a window that begins at pos. user is a later
// user message. A format adds an opening where one is needed.
func (s *reader) cannotBegin(pos, user int) bool {
	pos = s.s.Up(pos)
	return !s.opt.Rendered && !s.begins(pos) && s.wantsUserFirst(pos, user)
}

// wantsUserFirst reports whether the messages from first through last have the shape of a provider
// that rejects a list that begins with the model.
func (s *reader) wantsUserFirst(first, last int) bool {
	wants := func(json []byte) bool {
		return s.read(json) && (s.msg.Shape == message.Anthropic || s.msg.Shape == message.Gemini || s.msg.Shape == message.Bedrock)
	}
	for pos, left := first, shapeMost; pos <= last && left >= 0; pos, left = s.s.Up(pos+1), left-1 {
		if !s.s.Hole(pos) && s.ask(pos, memoWantsUserFirst, wants) {
			return true
		}
	}
	return false
}

// compaction returns the position of the newest compaction of a provider before hi, -1 if there is
// none.
func (s *reader) compaction(hi int) int {
	pos := s.newestOf(s.s.Tail.NewestCompaction(), hi)
	for left := searchMax; pos >= s.fixed; pos = s.s.Down(pos - 1) {
		if !s.s.Hole(pos) && s.s.Flags(pos)&ring.FlagCompaction != 0 {
			return pos
		}
		left--
		if left == 0 {
			pos = min(pos, len(s.s.Head))
		}
	}
	return -1
}
