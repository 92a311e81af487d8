package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
)

// liveMsg is a message of the live view, and the place where it stands: that of the message that it
// has replaced, or its own seq.
type liveMsg struct{ seq, place uint64 }

// edits says whether the history of the context is edited. Such contexts have neither summaries nor
// a policy, so that their window is the live view.
func (c *modelContext) edits() bool { return c.window == 0 && c.index%4 == 1 }

// change is what an edit does: it takes single messages out of the live view, and all from a place
// on, and puts each new message at its end (0) or where another one stands.
type change struct {
	removed, replaces []uint64
	cut               uint64
}

// edit saves messages by their ids, removes some, or rewrites the end, as the client has seen the
// history. It returns false if that is empty.
func (c *client) edit(ctx *modelContext) bool {
	w, seen := c.w, c.known[ctx.index]
	o := &op{kind: opEdit, ctx: ctx, units: true, seen: seen.version(), seenIn: seen.life(), key: w.rng.Uint64() | 1, body: w.rng.Uint64()}
	live := ctx.lives[seen.life()].windowAt[o.seen].live
	if len(live) == 0 {
		return false
	}
	// Some messages that are near each other, each once.
	from := w.rng.IntN(len(live))
	some := live[from:min(len(live), from+1+w.rng.IntN(3))]
	texts := 0
	switch w.rng.IntN(4) {
	case 0: // an answer has grown
		o.edit.replaces = []uint64{some[0].seq}
	case 1: // a chat is saved: some messages are changed, others new
		for _, m := range some {
			o.edit.replaces = append(o.edit.replaces, m.seq)
		}
		for range w.rng.IntN(3) {
			o.edit.replaces = append(o.edit.replaces, 0)
		}
	case 2:
		for _, m := range some {
			o.edit.removed = append(o.edit.removed, m.seq)
		}
	default:
		o.edit.cut = live[len(live)-1-w.rng.IntN(min(len(live), 5))].place
		o.edit.replaces = make([]uint64, w.rng.IntN(3))
	}
	for texts = range o.edit.replaces {
		o.texts = append(o.texts, fmt.Sprintf("op%d-%d edit", w.nextOp+1, texts))
	}
	c.write(o)
	return true
}

// planned returns the context for which an edit was planned, nil where the node does not have it.
func (o *op) planned(m *machine) *state.Context {
	var v state.View
	replica, l, err := o.ctx.lookup(m, &v)
	if err != nil || l != o.ctx.lives[o.seenIn] { // the checks of replicas report an error
		return nil
	}
	return replica
}

// beginEdit makes the head of the command.
func (o *op) beginEdit(h state.AppendHeader) []byte {
	return state.BeginEdit(nil, &state.Edit{
		AppendHeader: h, Seen: o.seen, Cut: o.edit.cut, Removed: o.edit.removed, Replaces: o.edit.replaces,
	})
}

// fits says whether the messages that the edit names are there.
func (o *op) fits(live []liveMsg) bool {
	for _, seq := range slices.Concat(o.edit.removed, o.edit.replaces) {
		if seq > 0 && !slices.ContainsFunc(live, func(m liveMsg) bool { return m.seq == seq }) {
			return false
		}
	}
	return true
}

// changes says whether the edit changes anything.
func (o *op) changes(live []liveMsg) bool {
	return len(o.edit.removed)+len(o.edit.replaces) > 0 || slices.ContainsFunc(live, o.cuts)
}

func (o *op) cuts(m liveMsg) bool { return o.edit.cut > 0 && m.place >= o.edit.cut }

// change returns the live view after a write whose messages begin at seq first.
func (o *op) change(live []liveMsg, first uint64) []liveMsg {
	live = slices.DeleteFunc(slices.Clone(live), func(m liveMsg) bool {
		return slices.Contains(o.edit.removed, m.seq) || o.cuts(m)
	})
	for i := range o.texts {
		seq, at := first+uint64(i), -1
		if o.kind == opEdit && o.edit.replaces[i] > 0 {
			at = slices.IndexFunc(live, func(m liveMsg) bool { return m.seq == o.edit.replaces[i] })
		}
		if at >= 0 {
			live[at].seq = seq
		} else {
			live = append(live, liveMsg{seq, seq})
		}
	}
	return live
}

// checkLive compares the window of a view with the live view of life l.
func (c *modelContext) checkLive(v *state.View, l *life) error {
	w := l.window(v, window.Request{Whole: true})
	var got, want [][]byte
	w.Each(func(json []byte) { got = append(got, bytes.Clone(json)) })
	for _, m := range l.windowAt[v.Version].live {
		want = append(want, l.message(m.seq, v.Version))
	}
	if a, b := bytes.Join(got, nil), bytes.Join(want, nil); !bytes.Equal(a, b) {
		return fmt.Errorf("the live view of context %s at version %d is %.300s, where %.300s must be", c.id, v.Version, a, b)
	}
	return nil
}
