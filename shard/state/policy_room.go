package state

import "github.com/fastpaca/context-store/ring"

// Usage reports move the room for messages a little each time, and any change moves the grid of
// cuts, which costs the prompt cache and all signed thinking. So the room in use stays 1/roomSlack
// below the reported one, and follows it only if that falls below it or rises by 1/roomRise.
const roomSlack, roomRise = 50, 16

// Settled is the usage that reads with a ceiling of their own go by. The zero value is none.
type Settled struct {
	Overhead, ScalePPM uint64
	// Through is the newest place whose thinking may have seen a window from before it.
	Through uint64
}

func (s *Settled) ours(theirs uint64) uint64 {
	return (&Usage{Overhead: s.Overhead, ScalePPM: s.ScalePPM}).Ours(theirs)
}

// settle brings s up to date with u. The ceiling of the reads is unknown, but a window that was cut
// has more than two thirds of it. So the room is compared between the size of the newest request
// and half as much again.
func (s *Settled) settle(u *Usage, through uint64) {
	input := u.Reports[len(u.Reports)-1].Input
	holds := func(ceiling uint64) bool {
		was, room := s.ours(ceiling), u.Ours(ceiling)
		return room >= was && room <= was+was/roomRise
	}
	switch {
	case s.ScalePPM == 0:
		*s = Settled{u.Overhead, u.ScalePPM, through}
	case !holds(input) || !holds(input+input/2):
		*s = Settled{u.Overhead, u.ScalePPM + u.ScalePPM/roomSlack, through}
	}
}

// Room returns a ceiling by our count.
func (e *Ext) Room(ceiling uint64) uint64 {
	room := e.Usage.Ours(ceiling)
	switch c := e.Cuts; {
	case c == nil:
	case c.Room > 0 && ceiling == e.Config.TokenBudget:
		return c.Room
	case c.Settled.ScalePPM > 0:
		room = min(room, c.Settled.ours(ceiling))
	}
	return max(room, 1)
}

// StaleAt returns the thinking that commands have invalidated for reads with a ceiling. tokens are
// those of the window before the read cuts it.
func (v *View) StaleAt(ceiling, tokens uint64) Stale {
	e := v.Ext
	c, room := e.cuts(v.LiveFrom), e.Room(ceiling)
	// A window that nearly fills the room may have been cut before the room rose.
	if c.Settled.ScalePPM == 0 || ceiling == e.Config.TokenBudget || ceiling == Whole || tokens <= room-room/4 {
		return c.Stale
	}
	if c.invalidate(0, c.Settled.Through); room < c.Settled.ours(ceiling) {
		c.invalidate(0, v.Last) // the newest report decides, and its place is unknown
	}
	return c.Stale
}

// noteUsage records a usage report, which may have changed the room for messages.
func (m *Machine) noteUsage(c *Cuts, e *Ext, w ring.Window) {
	v, budget := &m.view, e.Config.TokenBudget
	was, room := v.Ext.Room(budget), max(e.Usage.Ours(budget), 1)
	switch {
	case c.Room == 0:
		c.Room = room
	case room < was || room > was+was/roomRise:
		c.Room = room - room/roomSlack
	}
	through := v.Last + 1 // the reply that the report is about may be appended after it
	c.Settled.settle(e.Usage, through)
	if trimmed := e.Trimmed(w.LiveFrom); c.Room != was && (trimmed || w.Used > min(was, c.Room)) {
		if c.invalidate(0, through); trimmed && e.Config.Policy.Strategy == Budget {
			c.Refill = max(c.Refill, RefillUntilCut)
		}
	}
}
