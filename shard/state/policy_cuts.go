package state

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
)

// From RulesKeep on a cut is not permanent. The state machine cannot bring messages back itself:
// what is before the stored window may have left the memory of some replicas. It only records that
// room has come free, and reads then select from the live view (policy_refill.go) until a new cut
// makes the stored window complete again.

// Cuts is what a context remembers about its cuts, from RulesKeep on. Immutable.
type Cuts struct {
	Skew    uint64       // see legacy.Options.Skew
	Stale   legacy.Stale // signed thinking that a summary, an edit or a new setting has invalidated
	Room    uint64       // the token budget by our count, once usage was reported; else 0
	Refill  Refill
	Settled Settled

	fromEnd bool // only in backups: see portableCuts
}

// Refill says whether reads need messages from before the stored window.
type Refill uint8

const (
	RefillNone     Refill = iota
	RefillUntilCut        // until the policy cuts the window again
	// RefillStart lasts until the next summary: the stored window may also lack system messages or
	// pinned messages from the start of the conversation.
	RefillStart
)

const (
	// reducedFactor is how many budgets the policy "budget" stores where tool results may be served
	// with fewer tokens. Reads cut the live view, and so find what they need in memory.
	reducedFactor = 2
	// startPlaces is how far from the start of a conversation system messages are looked for.
	startPlaces = 32
)

// origin returns the first place that no summary or compaction covers.
func (e *Ext) origin() uint64 {
	end := uint64(0)
	for i := len(e.Compactions) - 1; i >= 0 && end == 0; i-- { // To is 0 where the window was empty
		if c := &e.Compactions[i]; !e.Edited.restoredSince(c.Version) {
			end = c.To
		}
	}
	return e.Edits.Up(end + 1)
}

// trimmed reports whether a window that is live from this place on lacks messages that no summary
// covers.
func (e *Ext) trimmed(liveFrom uint64) bool { return liveFrom > 1 && e.origin() < liveFrom }

// cuts returns e.Cuts, or what holds for a window that older rules have left.
func (e *Ext) cuts(liveFrom uint64) Cuts {
	switch strategy := e.Config.Policy.Strategy; {
	case e.Cuts != nil:
		return *e.Cuts
	case strategy == Budget && e.trimmed(liveFrom):
		return Cuts{Refill: RefillUntilCut}
	case strategy == Manual && e.trimmed(liveFrom):
		return Cuts{Refill: RefillStart}
	}
	return Cuts{}
}

// setCuts stores c in e, which is not yet published.
func (e *Ext) setCuts(c Cuts, liveFrom uint64) {
	if e.cuts(liveFrom) != c {
		e.Cuts = new(Cuts)
		*e.Cuts = c
	}
}

// options returns the options for selecting from a stored window.
func (e *Ext) options(rules uint32, liveFrom, skew uint64) legacy.Options {
	if rules < RulesKeep {
		return legacy.Options{}
	}
	p := &e.Config.Policy
	o := legacy.Options{Keep: true, Retention: p.Retention, Skew: skew, Origin: e.origin()}
	o.Trimmed = o.Origin < liveFrom
	o.Sliding, o.Thinned = o.Trimmed && p.countsMessages(), o.Trimmed && p.Strategy == Budget
	if p.Strategy == Budget {
		o.GridPPB = max(RatioOne-uint64(p.Limit), 1)
	}
	return o
}

func (p *Policy) countsMessages() bool { return p.Strategy == LastN || p.Strategy == SkipParts }

// invalidate adds the places after `after` through `through` to the stale thinking.
func (c *Cuts) invalidate(after, through uint64) {
	switch old := c.Stale; {
	case through <= after:
	case old.Through == 0:
		c.Stale = legacy.Stale{After: after, Through: through}
	default:
		c.Stale = legacy.Stale{After: min(after, old.After), Through: max(through, old.Through)}
	}
}

// refill records that room has come free in w, a trimmed window.
func (c *Cuts) refill(how Refill, v *ring.View[Ext], w ring.Window, p *Policy) {
	if c.Refill == RefillNone && p.Strategy == Budget {
		// Reads of the stored window took this from the log's flags, and refilled ones do not.
		c.invalidate(0, legacy.LastCut(&v.Tail, w.LiveFrom))
	}
	c.Refill = max(c.Refill, how)
}

// aboveTrigger reports whether the live view is above the trigger of the policy. It errs on the
// high side where messages were summarized.
func (c *Cuts) aboveTrigger(v *ring.View[Ext], e *Ext) bool {
	return e.Config.exceeded(e.Usage.theirs(uint64(max(int64(v.Cum(v.Last)-c.Skew), 0))))
}

// holdsLimit reports whether a policy that counts messages allows no more than those of w.
func (c *Cuts) holdsLimit(v *ring.View[Ext], e *Ext, w ring.Window) bool {
	return w.Edits.Count(w.LiveFrom, v.Last) >= limitOf(&e.Config.Policy) && c.aboveTrigger(v, e)
}

// noteAppended records the messages from seq first on.
func (m *Machine) noteAppended(c *Cuts, v *ring.View[Ext], first uint64) {
	for seq := first; v.Ext.Config.Policy.MaxResult > 0 && seq <= v.Last; seq++ {
		c.Skew += m.cut.Shortening(v.HeadMsg(seq))
	}
}

// trimReversibly is trim from RulesKeep on. e is the extension that goes with w, and the messages
// from seq first on are new.
func (m *Machine) trimReversibly(ctx *Context, e *Ext, w ring.Window, first uint64, c *Cuts) ring.Window {
	v, p := &m.view, &e.Config.Policy
	m.noteAppended(c, v, first)
	next := w
	switch {
	case p.Strategy == Budget:
		next = m.trimToBudget(e, w, first, c)
	case p.countsMessages():
		if e.Config.exceeded(e.Usage.theirs(w.Used)) {
			m.cut.Use(e.options(RulesKeep, w.LiveFrom, c.Skew))
			if p.Strategy == SkipParts {
				if next = m.strip(ctx, v, w, e.Config); next != w {
					c.invalidate(0, v.Last)
				}
			}
			next = legacy.TrimCount(v, next, limitOf(p), &m.cut)
		}
		if next != w && !e.trimmed(w.LiveFrom) {
			c.invalidate(0, v.Last) // a sliding window has fewer outlines
		}
		if c.Refill != RefillUntilCut {
			break
		}
		if next.LiveFrom > w.LiveFrom && (p.Strategy == LastN || ring.Count(v, w) > limitOf(p)) {
			c.Refill = RefillNone
		} else if c.holdsLimit(v, e, next) {
			c.Refill = RefillNone
			c.invalidate(0, v.Last)
		}
	}
	return next
}

// trimToBudget stores the cut that reads of the policy "budget" make, so that older messages may
// leave memory.
func (m *Machine) trimToBudget(e *Ext, w ring.Window, first uint64, c *Cuts) ring.Window {
	v, p, room := &m.view, &e.Config.Policy, e.room(e.Config.TokenBudget)
	ceiling := room
	if p.Reduces() {
		// The stored count stays above the budget, and each attempt parses the tool results.
		if ceiling *= reducedFactor; v.Cum(first-1)/room == v.Cum(v.Last)/room {
			return w
		}
	}
	if w.Used <= ceiling {
		return w
	}
	m.cut.Use(e.options(RulesKeep, w.LiveFrom, c.Skew))
	next := legacy.TrimToGrid(v, w, ceiling, &m.cut)
	switch {
	case next == w:
	case !m.cut.Provisional && !p.Reduces() && c.Refill != RefillStart:
		c.Refill = RefillNone
	case c.Refill == RefillNone:
		if c.Refill = RefillUntilCut; e.trimmed(w.LiveFrom) {
			c.invalidate(0, v.Last)
		}
	}
	return next
}

// noteEdit returns the cuts after an edit, a purge of messages or an import of edits. m.view has
// the new messages and the old header. next and w are the result, before the policy has seen it.
func (m *Machine) noteEdit(next *Ext, w ring.Window, t *EditTrace, replaces []uint64, restored bool) Cuts {
	v, old := &m.view, m.view.Ext
	c, before := old.cuts(v.LiveFrom), old.window(&v.Header)
	first := m.noteGone(&c, before, t)
	last := v.Last - uint64(len(replaces))
	c.invalidate(first, w.Edits.Down(last))
	for i, seq := range replaces {
		// A message that replaces the last one moves to its own place.
		place, _ := old.Edits.Place(seq)
		if own := last + 1 + uint64(i); seq > 0 && w.Edits.Shown(own) == own && (place > first || place > c.Stale.After && place <= c.Stale.Through) {
			c.invalidate(min(first, place), own)
		}
	}
	if restored || !m.cmd.summary.empty() {
		c.invalidate(0, last)
	}
	if !next.trimmed(w.LiveFrom) {
		c.Refill = RefillNone
		return c
	}
	// After a removal at the start, the next message may be a system message or one to pin.
	start := first < next.origin()+startPlaces && first < w.LiveFrom && w.Edits.Shown(first) == 0
	how, p := RefillUntilCut, &old.Config.Policy
	// A compaction has dropped the system messages, too.
	if (restored || start) && (!p.countsMessages() || p.First > 0) || restored && old.summarized() > 0 || m.lostUser(before, w) {
		how = RefillStart
	}
	count, limit := ring.Count(v, w), limitOf(p)
	switch had := ring.Count(v, before) - len(replaces); {
	case !p.countsMessages(), how == RefillStart, restored:
		if restored || w.Used < v.Used || count < had || first < w.LiveFrom || how == RefillStart {
			c.refill(how, v, w, p)
		}
	case !c.aboveTrigger(v, next):
		if c.Refill == RefillNone {
			c.invalidate(0, last)
		}
		c.refill(how, v, w, p)
	case count < had && count < limit+1 && (p.Strategy == LastN || had > limit/2):
		c.refill(how, v, w, p)
	}
	return c
}

// lostUser reports whether an edit has removed the last user message of a window.
func (m *Machine) lostUser(before, after ring.Window) bool {
	return !legacy.HasUser(&m.view, after, &m.cut) && legacy.HasUser(&m.view, before, &m.cut)
}

// notePublished brings ext.Cuts up to date for a command that is neither an append nor an edit.
// m.view is the context before the command.
func (m *Machine) notePublished(h *ring.Header, old, ext *Ext) {
	v := &m.view
	c, w, trimmed := old.cuts(v.LiveFrom), ext.window(h), ext.trimmed(h.LiveFrom)
	if m.cmd.kind == kindImportState {
		c.invalidate(m.cmd.imported.Stale.After, m.cmd.imported.Stale.Through)
	}
	switch {
	case m.cmd.kind == kindRecover: // the context brings its own
		return
	case ext.CompactionCount != old.CompactionCount || m.cmd.kind == kindSummarize:
		c.invalidate(0, v.Last)
		if c.Refill = RefillNone; trimmed {
			c.Refill = RefillUntilCut
		}
	case ext.Edited != old.Edited:
		t := &EditTrace{Gone: w.Edits.Gone()} // of an import
		if n := len(ext.Edited.Traces); n > 0 {
			t = &ext.Edited.Traces[n-1]
		}
		c = m.noteEdit(ext, w, t, nil, ext.Edited.Restored == h.Version)
	case ext.Usage != old.Usage:
		m.noteUsage(&c, ext, w)
	case !ext.Config.cutsAlike(old.Config):
		m.noteSettings(&c, ext, w)
	case m.cmd.kind != kindImportState:
		return
	}
	ext.setCuts(c, h.LiveFrom)
}

// cutsAlike reports whether two configurations give the same windows.
func (c *Config) cutsAlike(o *Config) bool {
	return c.TokenBudget == o.TokenBudget && c.Policy.equal(&o.Policy) && (c.RatioPPB == o.RatioPPB || !c.Policy.countsMessages())
}

// noteSettings records a new budget or policy.
func (m *Machine) noteSettings(c *Cuts, e *Ext, w ring.Window) {
	v, old := &m.view, m.view.Ext
	was, p := &old.Config.Policy, &e.Config.Policy
	if was.MaxResult != p.MaxResult {
		for sign, r := range [...]legacy.Retention{was.Retention, p.Retention} {
			m.cut.Use(legacy.Options{Keep: true, Retention: r})
			for msg := range ring.Messages(v, w) {
				c.Skew += uint64(2*sign-1) * m.cut.Shortening(msg)
			}
		}
	}
	room := max(e.Usage.ours(e.Config.TokenBudget), 1)
	if e.Config.TokenBudget != old.Config.TokenBudget && c.Room > 0 {
		c.Room = room
	}
	trimmed := e.trimmed(w.LiveFrom)
	if trimmed || was.MaxResult != p.MaxResult || w.Used > min(room, old.room(old.Config.TokenBudget)) {
		c.invalidate(0, v.Last)
	}
	switch {
	case !trimmed:
	case p.First > was.First:
		c.Refill = RefillStart
	case !p.countsMessages() || !p.equal(was) || !c.aboveTrigger(v, e):
		c.Refill = max(c.Refill, RefillUntilCut)
	}
}

// cutsSize is the size of Cuts in a snapshot: skew, stale after, stale through, room (u64 each) and
// refill (u8), which has the bit cutsFromEnd in a backup. Settled follows (3 u64) unless it is
// zero.
const cutsSize, settledSize, cutsFromEnd = 33, 24, 0x80

func appendCuts(dst []byte, c *Cuts) []byte {
	size, refill, s := cutsSize, byte(c.Refill), &c.Settled
	if s.ScalePPM > 0 {
		size += settledSize
	}
	if c.fromEnd {
		refill |= cutsFromEnd
	}
	dst = appendMember(dst, moreCuts, size)
	for _, n := range [...]uint64{c.Skew, c.Stale.After, c.Stale.Through, c.Room} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	if dst = append(dst, refill); s.ScalePPM > 0 {
		for _, n := range [...]uint64{s.Overhead, s.ScalePPM, s.Through} {
			dst = binary.LittleEndian.AppendUint64(dst, n)
		}
	}
	return dst
}

func decodeCuts(r *reader) *Cuts {
	c := &Cuts{Skew: r.u64(), Stale: legacy.Stale{After: r.u64(), Through: r.u64()}, Room: r.u64(), Refill: Refill(r.u8())}
	c.Refill, c.fromEnd = c.Refill&^cutsFromEnd, c.Refill&cutsFromEnd != 0
	if len(r.b) > 0 {
		c.Settled = Settled{r.u64(), r.u64(), r.u64()}
	}
	r.bad = r.bad || c.Refill > RefillStart
	return c
}
