package run

import (
	"errors"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
)

// maxJoined bounds a joined message. Replaced or copied steps can take a run past MaxBytes.
const maxJoined = 2 * MaxBytes

// ErrTooLarge is the error of Live.MessageAt past maxJoined.
var ErrTooLarge = errors.New("a reply is too large for one message; read its steps with GET .../messages?view=live&steps=true")

// Live is the live view of a context.
type Live struct {
	Edits *ring.Edits
	Last  uint64 // the newest seq
	// Read returns a message of the log, valid until the next call.
	Read func(seq uint64) ([]byte, error)
}

// Span is the places of one message: those of its first and last step, or twice the same.
type Span struct{ First, Last uint64 }

// markAt returns the mark at a place. It is zero for other messages, and beyond either end.
func (l Live) markAt(place uint64) (Mark, error) {
	if place == 0 || place > l.Last {
		return Mark{}, nil
	}
	stored, err := l.Read(l.Edits.Shown(place))
	m, _ := MarkOf(stored)
	return m, err
}

// SpanAt returns the span of the message that is at a place, or has a step there.
func (l Live) SpanAt(place uint64) (Span, error) {
	s := Span{place, place}
	here, err := l.markAt(place)
	if err != nil || here.ID == "" {
		return s, err
	}
	for first := here; first.Step > 0; {
		at := l.Edits.Down(s.First - 1)
		before, err := l.markAt(at)
		if err != nil {
			return s, err
		}
		if !first.Follows(before) {
			break
		}
		s.First, first = at, before
	}
	for last := here; ; {
		at := l.Edits.Up(s.Last + 1)
		next, err := l.markAt(at)
		if err != nil || !next.Follows(last) {
			return s, err
		}
		s.Last, last = at, next
	}
}

// Seqs returns the messages of the log that make up a span, in its order.
func (l Live) Seqs(s Span) (seqs []uint64) {
	for place := s.First; place <= s.Last; place = l.Edits.Up(place + 1) {
		seqs = append(seqs, l.Edits.Shown(place))
	}
	return seqs
}

// MessageAt returns the whole message at a place, valid until the next read, and its span.
func (l Live) MessageAt(place uint64) ([]byte, Span, error) {
	stored, err := l.Read(l.Edits.Shown(place))
	if _, isStep := MarkOf(stored); !isStep {
		return stored, Span{place, place}, err
	}
	s, err := l.SpanAt(place)
	if err != nil {
		return nil, s, err
	}
	joined, err := l.join(s)
	return joined, s, err
}

// join returns the steps of a run as one stored message.
func (l Live) join(s Span) ([]byte, error) {
	var whole joiner
	for _, seq := range l.Seqs(s) {
		stored, err := l.Read(seq)
		if err != nil {
			return nil, err
		}
		if len(whole.parts)+len(stored) > maxJoined {
			return nil, ErrTooLarge
		}
		whole.add(jsonscan.ParseFields(stored))
	}
	return whole.encode(), nil
}
