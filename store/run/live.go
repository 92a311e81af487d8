package run

import (
	"bytes"
	"errors"

	"github.com/fastpaca/context-store/ring"
)

// MaxJoined bounds a joined message. Replaced or copied steps can take a run past MaxBytes.
const MaxJoined = 2 * MaxBytes

// ErrTooLarge is the error of a run past MaxJoined.
var ErrTooLarge = errors.New("a reply is too large for one message; read its steps with GET .../messages?view=live&steps=true")

// Live is the live view of a context.
type Live struct {
	Edits *ring.Edits
	Last  uint64 // the newest seq
	// Key returns the key of a message of the log. It may be zero for one that is no step.
	Key func(seq uint64) (ring.Key, error)
}

// Span is the places of one message: those of its first and last step, or twice the same.
type Span struct{ First, Last uint64 }

// Next returns the place of the next or the previous message of the log, or 0 if there is none.
func (l Live) Next(place uint64, backward bool) uint64 {
	if backward {
		return l.Edits.Down(place - 1)
	}
	next := l.Edits.Up(place + 1)
	if next > l.Last {
		return 0
	}
	return next
}

// NextStep is Next within a run. It returns 0 at its end, and for a message that is no step.
func (l Live) NextStep(place uint64, backward bool) (uint64, error) {
	here, err := l.Key(l.Edits.Shown(place))
	next := l.Next(place, backward)
	if err != nil || next == 0 || here.Step == 0 || here.Step == 1 && backward {
		return 0, err
	}
	there, err := l.Key(l.Edits.Shown(next))
	earlier, later := here, there
	if backward {
		earlier, later = there, here
	}
	if err != nil || here.ID != there.ID || earlier.Step == 0 || later.Step <= earlier.Step {
		return 0, err
	}
	return next, nil
}

// End returns the place of the last or the first step of the run at a place, or else that place.
func (l Live) End(place uint64, backward bool) (uint64, error) {
	for {
		next, err := l.NextStep(place, backward)
		if next == 0 {
			return place, err
		}
		place = next
	}
}

// SpanAt returns the span of the message that is at a place, or has a step there.
func (l Live) SpanAt(place uint64) (s Span, err error) {
	s.First, err = l.End(place, true)
	if err == nil {
		s.Last, err = l.End(place, false)
	}
	return s, err
}

// Seqs returns the messages of the log that make up a span, in its order.
func (l Live) Seqs(s Span) (seqs []uint64) {
	for place := s.First; place <= s.Last; place = l.Edits.Up(place + 1) {
		seqs = append(seqs, l.Edits.Shown(place))
	}
	return seqs
}

// AppendSteps appends the steps with these seqs as one stored message. read returns a message of the
// log, valid until its next call.
func AppendSteps(dst []byte, seqs []uint64, read func(seq uint64) ([]byte, error)) ([]byte, error) {
	last, err := read(seqs[len(seqs)-1])
	if err != nil {
		return nil, err
	}
	size := len(last)
	return appendJoined(dst, bytes.Clone(last), len(seqs)-1, func(i int) ([]byte, error) {
		step, err := read(seqs[i])
		size += len(step)
		if size > MaxJoined {
			return nil, ErrTooLarge
		}
		return step, err
	})
}
