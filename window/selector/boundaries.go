package selector

import "github.com/fastpaca/context-store/ring"

// Boundary says whether a conversation can be split before a message.
type Boundary uint8

// The boundaries.
const (
	NoBoundary Boundary = iota
	BeforeStep
	BeforeExchange
)

// Boundaries returns the boundary before each of msgs, which are consecutive. There is none before
// the first, nor between a user message and the first step of its reply.
func (s *Selection) Boundaries(msgs []ring.HeadMsg) []Boundary {
	s.begin(&ring.Tail{}, ring.Window{LiveFrom: 1, Head: &ring.Head{Msgs: msgs}})
	out := make([]Boundary, len(msgs))
	for pos := 1; pos < len(msgs); pos++ {
		switch {
		case !s.beginsStep(pos, 0):
		case s.begins(pos):
			out[pos] = BeforeExchange
		case !s.begins(pos - 1):
			out[pos] = BeforeStep
		}
	}
	return out
}
