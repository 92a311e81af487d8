package window

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window/selector"
)

// A photo of 8 MB counts 1,600 tokens, so a budget does not bound the bytes of a window. They are bounded here,
// from the sizes of its messages and before any is loaded:
//
//  1. With a format, the oldest files beyond the provider's limit become notes.
//  2. If the window is still larger than any provider accepts, it loses its oldest messages. That is the only
//     step without a format, since a program may store again what it reads.
//
// Both steps go through the messages as they arrived, and leave room once the limit is exceeded. So the next
// window has the same beginning, until that room is used up.

// maxByteCuts bounds the cuts of one selection. After a cut, the tokens that it has freed may bring back other files.
const maxByteCuts = 8

// byteLimit is the state of one Build.
type byteLimit struct {
	render message.Options
	// applies says that the selection is served. One that plans a claim is only counted.
	applies bool
	stored  uint64 // the newest seq that is not a part of the request itself
	known   *unloadedMessages
	own     unloadedMessages // takes the place of the memo's outside Build

	// The fields below are set if the candidates exceed the limit.
	served []selector.Sized
	size   int          // of served
	files  int          // see message.Unloaded
	stale  message.Span // the indexes of the messages that were written while an unloaded file was shown
}

// begin prepares b for a window of v. m may be nil.
func (b *byteLimit) begin(v *state.View, r *Request, m *memo) {
	*b = byteLimit{render: r.Render, applies: !r.Turn.Unstored, stored: v.StoredLast()}
	if r.Turn.FirstNew > 0 {
		b.stored = r.Turn.FirstNew - 1
	}
	if m != nil {
		b.known = &m.unloaded
	}
}

// mayExceedBytes reports whether the messages of w may be more than a window in this format can have.
func mayExceedBytes(v *state.View, w ring.Window, format string) bool {
	most, _ := message.RequestBytes(format)
	s := ring.NewSpan(&v.Tail, w)
	return s.Bytes() > most
}

// leastSelectionRoom exceeds the allowance of a forwarded read, which therefore gets the time of a large one.
const leastSelectionRoom = 4 << 20

// reserveForSelection takes room for one large message. The first selection in a chat with many of them
// reads one after the other.
func reserveForSelection(v *state.View, r *Request) error {
	if r.Room == nil || !v.HasBodies() || !mayExceedBytes(v, v.Stored(), r.Render.Format) {
		return nil
	}
	largest := leastSelectionRoom
	for _, body := range v.Bodies(v.LiveFrom, v.Last) {
		largest = max(largest, int(body.Size))
	}
	return r.Room.Reserve(largest)
}

// unloadWhileCounting spares a second read of each file, if the read counts them again and may have too many.
func (d *derived) unloadWhileCounting() {
	r, b := &d.counts, &d.bytes
	v := r.stored
	if r.isActive() && b.render.Format != "" && v.HasBodies() && mayExceedBytes(v, v.Stored(), b.render.Format) {
		r.unloader = b
	}
}

// watchBytes keeps the selections from d.from from holding files, if there may be too many.
func (d *derived) watchBytes() {
	b := &d.bytes
	b.served, b.size, b.files, b.stale = nil, 0, 0, message.Span{}
	if mayExceedBytes(d.view, d.from.Window, b.render.Format) {
		d.from.options.Unloader = b
	}
}

// limitBytes follows the selection from w. If that has to lose messages, it selects again. It returns the window
// that it has selected from, and the place with which the beginning of that has last moved, or 0.
func (d *derived) limitBytes(w ring.Window, room uint64) (_ ring.Window, moved uint64) {
	b, s, options := &d.bytes, &d.s, d.from.options
	if options.Unloader == nil {
		return w, 0
	}
	for range maxByteCuts {
		b.measure(s)
		cut := b.findCut()
		if cut.start == 0 {
			return w, moved
		}
		moved = max(moved, cut.moved, s.LastChange())
		if cut.lacksPins {
			options.First, options.PinnedReply = cut.pins, ring.Range{}
		}
		options.Trimmed = true
		count := s.CountFrom(&b.served[cut.start])
		s.Use(options)
		s.IgnoreThinking(d.ignoreThinking)
		before := w
		w = selector.TrimCount(&d.view.Tail, w, count, s)
		selector.Select(&d.view.Tail, w, room, s)
		if w.LiveFrom == before.LiveFrom && w.Used == before.Used {
			break // only the messages that always stay are left
		}
	}
	b.measure(s)
	return w, moved
}

// measure lists the messages of s, and unloads the files that a format would leave out.
func (b *byteLimit) measure(s *selector.Selection) {
	b.served, b.size, b.files, b.stale = b.served[:0], 0, 0, message.Span{}
	most, kept := message.RequestBytes(b.render.Format)
	oldest := 0 // the first message that may still have its files
	for m := range s.Sizes() {
		b.served = append(b.served, m)
		b.size += m.Size
		if b.size <= most || b.render.Format == "" || !b.applies {
			continue
		}
		// The model has not seen the message that has just arrived. If that is too large, the renderer decides.
		newest := len(b.served) - 1
		for ; oldest < newest && b.size > kept; oldest++ {
			b.unload(s, oldest, newest)
		}
	}
}

// unload takes the files out of the message with an index, because of that with the index newest.
func (b *byteLimit) unload(s *selector.Selection, index, newest int) {
	m := &b.served[index]
	m.Unloaded = s.Unload(m)
	if m.Unloaded == nil {
		return
	}
	b.files += b.messages().entries[b.keyOf(m.Seq, m.Size)].Files
	b.size -= m.Size - len(m.Unloaded)
	if b.stale.To == 0 {
		b.stale.From = index
	}
	b.stale.To = newest + 1
}

// byteCut is where a window has to begin.
type byteCut struct {
	start int    // an index in byteLimit.served; 0: nothing has to go
	moved uint64 // the place of the message that has last exceeded the limit
	// lacksPins says that only so many of the pinned questions stay.
	lacksPins bool
	pins      uint32
}

// findCut returns the cut for the result of measure.
func (b *byteLimit) findCut() (cut byteCut) {
	most, kept := message.RequestBytes("")
	if !b.applies || b.size <= most {
		return cut
	}
	size, pinned := 0, 0
	removable := make([]int, len(b.served)) // the bytes that go with each message
	for i, m := range b.served {
		if m.Seq > b.stored {
			break // the request has brought it, and has a limit of its own
		}
		bytes := m.Size
		if m.Unloaded != nil {
			bytes = len(m.Unloaded)
		}
		size += bytes
		switch {
		case m.IsFixed:
		case m.IsPinned && !cut.lacksPins && pinned+bytes <= most/2: // the other half is for the newest messages
			pinned += bytes
			cut.pins++
		default:
			cut.lacksPins = cut.lacksPins || m.IsPinned
			removable[i] = bytes
		}
		if size <= most {
			continue
		}
		cut.moved = m.Place
		// A reply goes with its question, or it would seem to answer a pinned one.
		for ; cut.start < i && (size > kept || b.served[cut.start].IsReply); cut.start++ {
			size -= removable[cut.start]
		}
	}
	return cut
}

// settle completes the selection. It reserves its size first, since it may load messages that have to be rewritten.
func (d *derived) settle(r *Request) error {
	b := &d.bytes
	if b.served == nil {
		return nil
	}
	if r.Room != nil {
		if err := r.Room.Reserve(b.size); err != nil {
			return err
		}
	}
	d.s.Settle(b.served)
	return nil
}

// withStale returns the indexes [from, to) of signed thinking, with that which has seen an unloaded file.
func (b *byteLimit) withStale(from, to int) (int, int) {
	switch {
	case b.stale.To == 0:
		return from, to
	case from >= to:
		return b.stale.From, b.stale.To
	}
	return min(from, b.stale.From), max(to, b.stale.To)
}

// Unloaded implements selector.Unloader.
func (b *byteLimit) Unloaded(seq uint64, size int, json func() []byte) []byte {
	// A summary is in memory anyway, and another message may get the seq of one that is not stored yet.
	if seq == 0 || seq > b.stored {
		return nil
	}
	return b.messages().lookUp(b.keyOf(seq, size), func() message.Unloaded { return message.Unload(json(), &b.render) })
}

func (b *byteLimit) keyOf(seq uint64, size int) unloadedKey {
	return unloadedKey{seq: seq, size: size, format: b.render.Format, gateway: b.render.Gateway}
}

func (b *byteLimit) messages() *unloadedMessages {
	if b.known != nil {
		return b.known
	}
	return &b.own
}
