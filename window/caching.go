package window

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/models"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window/selector"
)

// Caching is what a read knows of the provider's prompt cache. It decides the cut after a pause, and the entry that
// the call should write. Windows with a format, the gateway and the adapters all follow that decision.
type Caching struct {
	// Kind is that of the model that will read the window.
	Kind models.Cache
	// Own describes the breakpoints of the caller's own request.
	Own OwnMarks
	// PromptSum is record.Record.PromptSum of the call, or 0 if it is unknown.
	PromptSum uint32
	// KeepsOldSteps forbids the cut after a pause.
	KeepsOldSteps bool
}

// OwnMarks says which breakpoints a caller has.
type OwnMarks uint8

// The values of OwnMarks.
const (
	// UnseenMarks are those of a request that the server does not see.
	UnseenMarks OwnMarks = iota
	NoMarks
	ShortMarks
	// HourMarks says that the last one in its messages lasts an hour.
	HourMarks
)

// hourReadsLeast is the number of calls that an entry of an hour must serve.
const hourReadsLeast = 4

// pausesUnder returns the pauses that cut a window with so much room.
func (d *derived) pausesUnder(room uint64) selector.Pauses {
	c, config := &d.caching, d.view.Ext.Config
	// These settings already say what becomes of old tool steps.
	hasOwnRule := config.Policy.Summarize || config.Policy.Reduces()
	if c.KeepsOldSteps || c.Kind.Lifetime() == 0 || d.unstored || hasOwnRule || !config.HasCheapCuts(room) {
		return selector.Pauses{}
	}
	pauses := selector.Pauses{Lifetime: c.Kind.Lifetime(), BindsThinking: c.Kind.IsClaudes(), StoredLast: d.view.StoredLast()}
	pauses.FollowsPace = c.Kind == models.CacheClaudeBreakpoints
	if c.Kind.IsClaudes() && c.Own == HourMarks {
		pauses.Lifetime = models.ClaudeLongLifetime
	}
	return pauses
}

// ChooseEntry returns the entry that a call should write whose input is the end of v, or came at pendingMs if that
// is not 0. It is for a call without a window.
func (c *Caching) ChooseEntry(v *state.View, pendingMs int64) message.Entry {
	if v.Ext == nil {
		return message.ShortEntry
	}
	var s selector.Selection
	s.Use(optionsOf(v))
	entry, _ := c.chooseEntry(v, v.Ext.Room(v.Ext.Config.TokenBudget), pendingMs, &s)
	return entry
}

// chooseEntry is ChooseEntry under a ceiling. short is the best entry that does not last an hour.
func (c *Caching) chooseEntry(v *state.View, room uint64, pendingMs int64, s *selector.Selection) (best, short message.Entry) {
	if !c.Kind.IsClaudes() || c.Own >= ShortMarks {
		return message.ShortEntry, message.ShortEntry
	}
	newest := ring.Window{LiveFrom: v.LiveFrom, Edits: v.Ext.Edits} // every replica has them in memory
	changes := selector.PromptChangesOf(&v.Tail, newest, c.PromptSum, s)
	if changes == selector.WithEveryCall {
		return message.NoEntry, message.NoEntry
	}
	pace := selector.PaceOf(&v.Tail, newest, room, pendingMs, s)
	short = message.ShortEntry
	if pace.Rare {
		short = message.PromptEntry
	}
	if pace.Slow && changes == selector.NotLately && c.Kind == models.CacheClaudeBreakpoints {
		return message.HourEntry, short
	}
	return short, short
}

// chooseCaching sets the Entry of w.render, before the messages are selected.
func (w *Window) chooseCaching(r *Request) {
	d := &w.selected
	w.shortEntry = message.ShortEntry
	if !r.choosesEntry() {
		return
	}
	if r.Entry != nil {
		w.render.Entry, w.shortEntry = *r.Entry, *r.Entry
		return
	}
	options := optionsOf(d.view)
	options.Memo = d.memo
	d.s.Use(options)
	w.render.Entry, w.shortEntry = r.Caching.chooseEntry(d.view, d.view.Ext.Room(w.budget(r)), 0, &d.s)
}

// choosesEntry reports whether anything follows the entry of a window.
func (r *Request) choosesEntry() bool {
	return r.Caching.Kind.IsClaudes() && (r.Render.PlacesClaudesMarks() || r.Record)
}

// limitEntry lowers the Entry of w.render where the selected messages speak against it.
func (w *Window) limitEntry(r *Request) {
	d := &w.selected
	if !r.choosesEntry() || r.Caching.Own >= ShortMarks || w.render.Entry == message.NoEntry {
		return
	}
	switch {
	case d.slides || d.from.options.Trimmed && d.view.Ext.Config.Policy.SlidesBelowTrigger():
		w.render.Entry = message.PromptEntry // the next window begins with another message
	case d.isCutOften(w.budget(r)), w.mayFollowOwnMarks(r):
		w.render.Entry = w.shortEntry
	}
}

// isCutOften reports whether too few calls lie between two cuts to pay for an entry of an hour.
func (d *derived) isCutOften(budget uint64) bool {
	e := d.view.Ext
	room := e.Room(budget)
	step := room / 100 * (e.Config.GridPPB(room) / (state.RatioOne / 100))
	exchange := 2 * d.s.Used / uint64(max(d.s.Messages, 1))
	return d.cut && step < hourReadsLeast*exchange
}

// mayFollowOwnMarks reports whether the caller may have tools or a system prompt with a breakpoint of five
// minutes, after which Claude rejects one of an hour.
func (w *Window) mayFollowOwnMarks(r *Request) bool {
	if r.Caching.Own != UnseenMarks || !r.Render.PlacesClaudesMarks() {
		return false
	}
	// Only a program that names its model knows that the entry may last an hour. The parameter cache
	// leaves it a place for a breakpoint of its own.
	isAware := r.Counts.ByModel && r.Render.CacheByDefault
	return !isAware || w.view.Tail.NewestTool() >= max(w.view.LiveFrom, 1)
}

// Entry returns the entry that the model's call should write. It is known if the request has Render.Cache or Record.
func (w *Window) Entry() message.Entry { return w.render.Entry }

// IsCutAfterPause reports whether the window may have more messages with Caching.KeepsOldSteps.
func (w *Window) IsCutAfterPause() bool { return w.selected.s.AfterPause }
