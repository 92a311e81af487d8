package selector

// An oversized message, such as a long paste, exceeds the ceiling by itself, so no tail can include it.
// In a chat without tools, the window would then have nothing older, however much room is free. So if a
// line falls into its exchange, the tokens between that line and the tail go to the dialogue:
//
//	                      line
//	question | reply | oversized | reply | question | reply | question
//	                       |<- allowance ->|<--------- tail --------->
//
// Unlike tool steps, the tail gives up no share. Once the newer messages fill the window, the line has
// passed that exchange, and the chat is cut like any other.

// skipsOversized reports whether an oversized message stands in the exchange that a line falls into, or
// between that and the tail that begins at start.
func (s *cutter) skipsOversized(line, start int) bool {
	q := &s.search
	from := max(s.s.Down(line-1), q.lo)
	// A long reply may keep every line from reaching its question.
	if question := s.userBefore(from+1, q.lo, searchMax); question >= 0 {
		from = question
	}
	return s.hasOversized(from, start)
}

// hasOversized reports whether one of the messages [lo, hi) exceeds the ceiling.
func (s *cutter) hasOversized(lo, hi int) bool {
	ceiling := s.search.ceiling
	// Bounded: each round passes the message with which the sum exceeds the ceiling.
	for lo < hi && s.sum(lo, hi) > ceiling {
		hi = s.s.Down(s.suffix(lo, hi, ceiling) - 1)
		if hi >= lo && s.sum(hi, hi+1) > ceiling {
			return true
		}
	}
	return false
}

// oldestDialogue returns the oldest place of the dialogue of c.
func (s *cutter) oldestDialogue(c *candidate) uint64 {
	if c.amongTools {
		return s.dialogueReach(c.start)
	}
	// Only tool steps make a read load the distant dialogue. Without them, it has just these messages.
	return s.toolReach(c.start)
}
