package state

// idleness is what the sweep has found: contexts that nobody touches, but that cannot leave memory
// before a snapshot has stored their state. It belongs to the loop.
type idleness struct {
	cursor uint32
	bytes  int64 // found in the current round
	before int64 // found in the round before
	rounds int64 // that have ended with some, since the last snapshot
}

// Sweep looks at the next n contexts, like the hand of a clock. One that was touched since the last
// round stays for another. Any other leaves memory: at once if its state is on disk, and otherwise
// with the next snapshot.
func (m *Machine) Sweep(n int) {
	s := &m.parking.idle
	total := uint32(m.contexts.len())
	for n = min(n, int(total)); n > 0; n-- {
		if s.cursor >= total {
			s.endRound()
		}
		if m.contexts.purged(s.cursor) {
			s.cursor += chunkContexts
			continue
		}
		c := m.contexts.live(s.cursor).Load()
		s.cursor++
		switch {
		case c == nil:
		case c.touched.Load():
			c.touched.Store(false)
			c.idle = false
		case !m.parkable(c):
		case c.home.known():
			m.parkAt(c, c.home)
		default:
			c.idle = true
			s.bytes += c.bytes()
		}
	}
}

func (s *idleness) endRound() {
	if s.cursor, s.before, s.bytes = 0, s.bytes, 0; s.before > 0 {
		s.rounds++
	}
}

// Waiting returns the memory of the contexts that wait for a snapshot in order to leave it, and for
// how many whole rounds of the sweep some have waited.
func (m *Machine) Waiting() (bytes, rounds int64) {
	s := &m.parking.idle
	return max(s.bytes, s.before), s.rounds
}

// SnapshotCost estimates the raw bytes that a snapshot would write besides what the log has added
// since the last one: the index, the active contexts, and idle ones that have changed again.
func (m *Machine) SnapshotCost() int64 { return m.parking.cost }

// Migrates reports whether the last snapshot holds all contexts, although the next one can move the
// idle ones to the cold tier.
func (m *Machine) Migrates() bool { return m.parking.whole && m.UsesCold() && m.Len() > 0 }

// UsesCold reports whether every replica can read snapshots that refer to the cold tier. Until then
// they hold all contexts, so that an older release can take over. Any goroutine.
func (m *Machine) UsesCold() bool { return m.rules.Load() >= RulesKeep }
