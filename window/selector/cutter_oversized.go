package selector

// An oversized message, such as a long paste, exceeds the ceiling by itself, so no tail can include it.
// In a chat without tools, the window would then have nothing older, however much room is free. So if a
// line falls into such a message, the tokens between that line and the tail go to the dialogue:
//
//	                      line
//	question | reply | oversized | reply | question | reply | question
//	                       |<- allowance ->|<--------- tail --------->
//
// Unlike tool steps, the tail gives up no share. Once the newer messages fill the window, the line has
// passed the oversized message, and the chat is cut like any other.

// skipsOversized reports whether a line falls into an oversized message, or one stands between the line
// and the tail that begins at start.
func (s *cutter) skipsOversized(line, start int) bool {
	return s.hasOversized(max(s.s.Down(line-1), s.search.lo), start)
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
