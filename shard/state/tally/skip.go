package tally

import "github.com/fastpaca/context-store/ring"

// skip_parts removes parts from all messages through a place, which moves whenever the window is
// above its trigger. Reads do the removing. The tally subtracts what intake has noted.

// Strippable returns the place through which skip_parts may remove parts: the one before the
// exchange under way.
func (t Tally) Strippable() uint64 {
	w := t.walk()
	user := w.newestUser()
	if user < 0 {
		return 0
	}
	return max(w.s.Place(user), 1) - 1
}

// after returns the first position of the walk whose place is after the given one.
func (w *walk) after(place uint64) int {
	if place+1 >= w.s.From {
		return w.s.Pos(min(place, w.s.Last) + 1)
	}
	pos := len(w.s.Head)
	for pos > 0 && w.s.Place(pos-1) > place {
		pos--
	}
	return pos
}

// Saved is what skip_parts has removed from a window.
type Saved struct {
	Through  uint64 // the place; 0: nothing
	Tokens   uint64
	Messages uint64 // that have lost all their parts
}

// Save returns saved after skip_parts has gone on through a later place. Of the messages in between
// only the newest scanMax count.
func (t Tally) Save(saved Saved, through uint64) Saved {
	if through <= saved.Through {
		return saved
	}
	w := t.walk()
	lo := max(w.after(saved.Through), w.fixed)
	pos := w.s.Down(w.after(through) - 1)
	for left := scanMax; pos >= lo && left > 0; left-- {
		if note := w.noteAt(pos); note.Skipped > 0 || note.Vanishes {
			saved.Tokens += uint64(min(note.Skipped, w.s.Tokens(pos)))
			if note.Vanishes {
				saved.Messages++
			}
		}
		pos = w.s.Down(pos - 1)
	}
	saved.Through = through
	return saved
}

func (w *walk) noteAt(pos int) ring.Note {
	if w.s.Hole(pos) {
		return ring.Note{}
	}
	return ring.NoteOf(w.s.AuxOn(pos))
}

// SavedAfterCut returns what saved, which is that of t, becomes in the window next.
func (t Tally) SavedAfterCut(saved Saved, next ring.Window) Saved {
	if saved.Through == 0 || next == t.Window {
		return saved
	}
	after := t
	after.Window = next
	if next.LiveFrom-t.LiveFrom > scanMax/2 {
		return after.Save(Saved{}, saved.Through)
	}
	// Only the messages before the new start are looked at, so a sliding window costs little.
	end := min(saved.Through, next.LiveFrom-1)
	passed, copied := t.Save(Saved{}, end), after.Save(Saved{}, end)
	saved.Tokens = min(saved.Tokens-min(passed.Tokens, saved.Tokens)+copied.Tokens, next.Used)
	saved.Messages = saved.Messages - min(passed.Messages, saved.Messages) + copied.Messages
	return saved
}

// newestShown returns where the newest n messages begin that skip_parts has left.
func (w *walk) newestShown(n int, saved Saved) int {
	if saved.Messages == 0 {
		return w.s.Newest(n)
	}
	excess := w.s.Count() - int(saved.Messages) - n
	if excess <= 0 {
		return 0
	}
	end := w.after(saved.Through)
	pos := w.s.Up(0)
	for left := scanMax; pos < end && left > 0; left-- {
		vanishes := w.s.Hole(pos) || pos >= w.fixed && w.noteAt(pos).Vanishes
		switch {
		case vanishes:
		case excess == 0:
			return pos
		default:
			excess--
		}
		pos = w.s.Up(pos + 1)
	}
	// The start is after the stripped messages, or so far away that they count as if all were left.
	return max(w.s.Newest(n), min(pos, w.s.Len()-1))
}
