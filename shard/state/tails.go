package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// tails knows which contexts hold more messages in memory than they should, so that nobody has to look at all of
// them. The zero value, with keep 0, bounds nothing.
//
// Where a message lies, in memory, in a history file, in an archive, is this replica's own affair: it is no part of the
// state that equal logs make equal, and no answer to a client depends on it.
type tails struct {
	keep  uint64     // messages that every context keeps in memory (FASTPACA_TAIL_KEEP)
	over  []*Context // hold twice that, or more bytes than they should; each once
	bytes int64      // about what could leave memory

	unread []uint32 // ordinals of the contexts whose spill has met a corrupt body
}

const (
	// keepBytes bounds the messages that stay for tails.keep alone. Those that reads need stay in
	// any case.
	keepBytes = 2 << 20
	// streamKeepBytes is keepBytes for a context with streams, which replay from memory only.
	streamKeepBytes = 16 << 20
)

// surplusBytes returns how many bytes are worth a spill, where so many stay in memory.
func surplusBytes(stay int64) int64 { return max(stay/8, keepBytes/2) }

// tooMany reports whether the tail of ctx has twice the messages that it should keep.
func (t *tails) tooMany(ctx *Context) bool { return ctx.log.Last() >= ctx.log.First()+2*t.keep }

// note is called when the tail of ctx has grown by so many bytes.
func (t *tails) note(ctx *Context, grown int64) {
	stay := max(ctx.stayed, keepBytes)
	switch {
	case t.keep == 0:
	case ctx.overTail:
		t.bytes += grown
	case t.tooMany(ctx), ctx.log.WholeBytes() >= stay+surplusBytes(stay):
		t.offer(ctx)
	}
}

// offer has the next spill look at ctx.
func (t *tails) offer(ctx *Context) {
	ctx.overTail = true
	t.over = append(t.over, ctx)
	t.bytes += ctx.log.WholeBytes() / 2
}

// keptFrom returns the oldest seq that stays in memory for tails.keep. v shows ctx.
func (t *tails) keptFrom(ctx *Context, v *ring.View[Ext]) uint64 {
	left := keepBytes
	if ctx.HasSubscribers() {
		left = streamKeepBytes
	}
	from := v.Last + 1
	for from > v.First && v.Last+1-from < t.keep && left > 0 {
		from--
		left -= v.MessagesLen(from, from)
	}
	return from
}

// forget is called when ctx leaves memory as a whole, which the list would keep it in.
func (t *tails) forget(ctx *Context) {
	if !ctx.overTail {
		return
	}
	ctx.overTail = false
	if i := slices.Index(t.over, ctx); i >= 0 {
		t.over = slices.Delete(t.over, i, i+1)
	}
	t.bytes = max(t.bytes-ctx.log.WholeBytes()/2, 0)
	if len(t.over) == 0 {
		t.bytes = 0
	}
}

// KeepTail bounds the tails: from now on contexts with twice n messages in memory, or with too many
// bytes, are given to BeginSpill. Call it before the first Apply.
func (m *Machine) KeepTail(n uint64) {
	m.tails.keep = n
	m.contexts.each(func(_ uint32, ctx *Context) bool {
		if ctx.covers(AllMessages) {
			m.tails.note(ctx, 0)
		}
		return true
	})
}

// SpillBytes is about how many bytes BeginSpill would take.
func (m *Machine) SpillBytes() int64 { return m.tails.bytes }

// Spill is what is to leave memory, in the order of context ids. It holds on to the pages until it is dropped.
type Spill struct {
	runs []spillRun
}

// spillRun is whole pages of one context, the oldest in memory.
type spillRun struct {
	ctx  *Context
	view ring.View[Ext]
	to   uint64 // last message that goes
	key  string // see SplitHistoryID

	unread bool // Each has failed at one of its bodies
}

// BeginSpill takes note of what can leave memory now: of every context over its bound the oldest whole pages, down to
// keep messages or keepBytes, but never what is in its window. The messages stay where they are
// until EndSpill. nil: nothing can.
func (m *Machine) BeginSpill() *Spill {
	t := &m.tails
	if !m.parking.damaged.Load() {
		t.unread = nil
	}
	sp := &Spill{}
	for i, ctx := range t.over {
		t.over[i] = nil
		ctx.overTail = false
		if !m.inMemory(ctx) {
			continue
		}
		if slices.Contains(t.unread, ctx.ordinal) {
			continue // until its repair, it would fail the spill of all others
		}
		r := spillRun{ctx: ctx}
		ctx.log.View(&r.view)
		r.to = pagesBefore(&r.view, min(t.keptFrom(ctx, &r.view), m.neededFrom(&r.view)))
		surplus := int64(r.view.MessagesLen(r.view.First, r.to))
		ctx.stayed = ctx.log.WholeBytes() - surplus
		// A context that was loaded again and again would otherwise spill one page each time.
		if r.to > 0 && (t.tooMany(ctx) || surplus >= surplusBytes(ctx.stayed)/2) {
			_, r.key = SplitHistoryID(historyID(ctx.id, r.view.Ext.Born))
			sp.runs = append(sp.runs, r)
		}
	}
	t.over, t.bytes = t.over[:0], 0
	if len(sp.runs) == 0 {
		return nil
	}
	slices.SortFunc(sp.runs, func(a, b spillRun) int { return cmp.Compare(a.key, b.key) })
	return sp
}

// pagesBefore is the last message of the last page that ends before seq, 0 if there is none. The newest page stays.
func pagesBefore(v *ring.View[Ext], seq uint64) (last uint64) {
	for i := 1; i < v.Pages(); i++ {
		first := v.Image(i).FirstSeq()
		if first > seq {
			break
		}
		last = first - 1
	}
	return last
}

// Archived returns how many messages of the spill an archive has, and whether it has all of them.
func (sp *Spill) Archived() (n uint64, all bool) {
	all = true
	for i := range sp.runs {
		r := &sp.runs[i]
		n += min(r.to, max(r.view.Archived, r.view.First-1)) + 1 - r.view.First
		all = all && r.to <= r.view.Archived
	}
	return n, all
}

// Each calls f for every message of the spill, in the order of (key, seq), where key is the name of
// the context in history files. json is valid during the call. Any goroutine.
func (sp *Spill) Each(f func(key []byte, seq uint64, json []byte) error) error {
	for i := range sp.runs {
		r := &sp.runs[i]
		key := []byte(r.key)
		for seq := r.view.First; seq <= r.to; seq++ {
			json, err := readMessage(&r.view.Tail, seq)
			if err != nil {
				r.unread = true
				return err
			}
			if err := f(key, seq, json); err != nil {
				return fmt.Errorf("context %q, seq %d: %w", r.ctx.id, seq, err)
			}
		}
	}
	return nil
}

// AbortSpill takes sp back: its messages stay in memory, and are offered again. sp must be of this machine.
func (m *Machine) AbortSpill(sp *Spill) {
	for i := range sp.runs {
		if ctx := sp.runs[i].ctx; m.inMemory(ctx) {
			if sp.runs[i].unread {
				m.tails.unread = append(m.tails.unread, ctx.ordinal)
			}
			m.tails.note(ctx, 0)
		}
	}
}

// EndSpill lets the messages of sp go from memory. They must be durable elsewhere, and sp of this machine.
func (m *Machine) EndSpill(sp *Spill) {
	for i := range sp.runs {
		r := &sp.runs[i]
		if !m.inMemory(r.ctx) {
			continue // it left as a whole, these messages included
		}
		r.ctx.spilled = true
		m.marks.mark(r.ctx.ordinal)
		before := r.ctx.log.Bytes()
		r.ctx.log.EvictBefore(r.to + 1)
		r.ctx.log.Pending(&m.view)
		r.ctx.log.Publish(m.view.Header, nil)
		m.bytes.Add(r.ctx.log.Bytes() - before)
		m.evictBodies(r.ctx, 0)
		m.tails.note(r.ctx, 0)
	}
	m.view = ring.View[Ext]{}
}
