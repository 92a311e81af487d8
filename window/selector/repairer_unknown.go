package selector

import (
	"bytes"
	"cmp"
	"index/suffixarray"
	"slices"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// A call or result stays if its counterpart may be a message of an unknown shape: one nearby that
// mentions its id. A step may have thousands of calls, so each message is parsed at most once for
// this, and indexed if it is searched often.

// searchesMax is how often a message is searched before parsing or indexing it is cheaper.
const searchesMax = 64

// unknowns is what one selection has learned about such messages.
type unknowns struct {
	calls     []partID // of the step that dropOpenCalls is at, sorted by id
	results   []partID // of the message that answer is at, in the order of its parts
	resultsOf int      // the position of that message, -1 for none

	neighbors []neighbor
	byPos     map[int]int // index in neighbors
	text      []byte      // of neighbors
}

// partID locates the id of a call or result.
type partID struct {
	id  uint64
	pos int
	raw message.Span // the JSON string in the message at pos
}

// neighbor is a message that was searched for an id.
type neighbor struct {
	searches int
	parsed   bool
	user     bool // it has the user's role
	// text[from:to] has its parts of unknown shapes, each followed by a zero byte, which no JSON
	// has.
	from, to int
	index    *suffixarray.Index // of that text, after searchesMax searches
}

func (u *unknowns) reset() {
	if len(u.neighbors) > 4*lateMax {
		u.byPos = nil // clearing a map costs as much as the most that it has held
	}
	clear(u.byPos)
	clear(u.neighbors)
	u.neighbors, u.text, u.resultsOf = u.neighbors[:0], u.text[:0], -1
}

// findCalls prepares answeredByUnknown for the step that has these messages.
func (s *repairer) findCalls(messages []int) {
	u := &s.unknowns
	u.calls = u.calls[:0]
	for _, pos := range messages {
		for i := range s.partsOf(s.s.JSON(pos)) {
			if p := &s.msg.Parts[i]; kindOf(p) == ring.PartCall {
				u.calls = append(u.calls, partID{id: p.ID, pos: pos, raw: p.IDRaw})
			}
		}
	}
	slices.SortStableFunc(u.calls, func(a, b partID) int { return cmp.Compare(a.id, b.id) })
}

// answeredByUnknown reports whether a message of an unknown shape in or after the step may be the
// result of its first call with this id.
func (s *repairer) answeredByUnknown(id uint64) bool {
	call, found := s.firstCall(id)
	return found && s.unknownNear(call, 1)
}

// firstCall returns the first call with this id that findCalls has found.
func (s *repairer) firstCall(id uint64) (call partID, found bool) {
	calls := s.unknowns.calls
	i, found := slices.BinarySearchFunc(calls, id, func(c partID, id uint64) int { return cmp.Compare(c.id, id) })
	if !found {
		return call, false
	}
	return calls[i], true
}

// calledByUnknown reports whether a message of an unknown shape may be the call of the result in a
// part of the message at pos.
func (s *repairer) calledByUnknown(pos, part int) bool {
	u := &s.unknowns
	if u.resultsOf != pos {
		u.results, u.resultsOf = u.results[:0], pos
		for i := range s.partsOf(s.s.JSON(pos)) {
			u.results = append(u.results, partID{pos: pos, raw: s.msg.Parts[i].IDRaw})
		}
	}
	return part < len(u.results) && s.unknownNear(u.results[part], -1)
}

// unknownNear reports whether one of the served messages after (direction 1) or before (-1) a part
// has a part of an unknown shape that mentions its id. Without an id, the next message counts if it
// has such a part and is not the user's.
func (s *repairer) unknownNear(part partID, direction int) bool {
	pos, id := part.pos, part.raw.Of(s.s.JSON(part.pos))
	for range lateMax {
		if direction > 0 {
			pos = s.s.Up(pos + 1)
		} else {
			pos = s.s.Down(pos - 1)
		}
		switch {
		case pos < s.fixed || !s.served(pos):
			return false
		case s.s.Hole(pos):
		case len(id) == 0:
			n := s.neighborAt(pos)
			s.parseNeighbor(pos, n)
			return !n.user && n.to > n.from
		case s.mentions(pos, id):
			return true
		}
	}
	return false
}

// mentions reports whether a part of an unknown shape in the message at pos contains id.
func (s *repairer) mentions(pos int, id []byte) bool {
	n := s.neighborAt(pos)
	n.searches++
	often := n.searches > searchesMax
	if !n.parsed && !often && !bytes.Contains(s.s.JSON(pos), id) {
		return false // the usual case
	}
	s.parseNeighbor(pos, n)
	text := s.unknowns.text[n.from:n.to]
	if !often || len(text) < searchesMax*len(id) {
		return bytes.Contains(text, id)
	}
	if n.index == nil {
		n.index = suffixarray.New(text)
	}
	return len(n.index.Lookup(id, 1)) > 0
}

// neighborAt returns the entry of the message at pos, which is valid until the next call.
func (s *repairer) neighborAt(pos int) *neighbor {
	u := &s.unknowns
	i, known := u.byPos[pos]
	if !known {
		if u.byPos == nil {
			u.byPos = map[int]int{}
		}
		i = len(u.neighbors)
		u.byPos[pos] = i
		u.neighbors = append(u.neighbors, neighbor{})
	}
	return &u.neighbors[i]
}

// parseNeighbor collects the parts of unknown shapes of the message at pos, unless that is done.
func (s *repairer) parseNeighbor(pos int, n *neighbor) {
	if n.parsed {
		return
	}
	n.parsed = true
	u, json := &s.unknowns, s.s.JSON(pos)
	if !s.read(json) {
		return
	}
	n.user = s.msg.Role == message.RoleUser
	n.from = len(u.text)
	for i := range s.msg.Parts {
		if p := &s.msg.Parts[i]; p.Kind == message.KindOther && p.Shape == message.Any {
			u.text = append(append(u.text, p.Raw.Of(json)...), 0)
		}
	}
	if HasUnknownContent(&s.msg, json) {
		u.text = append(append(u.text, json...), 0)
	}
	n.to = len(u.text)
}
