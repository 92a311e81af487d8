package message

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// AppendWithout appends the message that m was read from without the parts for which drop returns
// true. Everything else is copied as it stands. left is false, and dst as it was, if nothing is
// left that a model could read: no part, or only markers and empty texts.
func (m *Message) AppendWithout(dst []byte, drop func(i int) bool) (out []byte, left bool) {
	for i := range m.Parts {
		p := &m.Parts[i]
		left = left || p.Kind != KindMarker && !p.Empty && !drop(i)
	}
	if !left {
		return dst, false
	}
	if m.Content.None() && len(m.Parts) == 1 && m.Parts[0].Shape == Responses {
		return append(dst, m.Parts[0].Raw.Of(m.b)...), true // an item is kept or dropped as a whole
	}
	first, nested := true, m.body.From > jsonscan.SkipSpace(m.b, 0)
	if nested {
		dst = append(dst, m.b[:m.body.From]...)
	}
	places := m.places()
	for o := jsonscan.ValidObject(m.b, m.body.From); o.Next(); {
		key, value := o.Key(), o.Value()
		at := Span{o.Start(), o.Start() + len(value)}
		var here []place
		here, places = cutPlaces(places, at)
		from := len(dst)
		if first {
			dst = append(dst, '{')
		} else {
			dst = append(dst, ',')
		}
		dst = append(append(dst, key...), ':')
		switch {
		case at == m.Content && value[0] == '[' && !m.isPart(at), m.holdsCalls(at, key, here):
			elements := len(dst)
			if dst = m.appendList(dst, at, here, drop); len(dst) == elements+2 && !m.isList(key) {
				dst = dst[:from] // "tool_calls" must not be empty
				continue
			}
			if len(dst) == elements+len("[]") && m.Shape == Chat && !m.Library && jsonscan.Equal(key, "content") {
				dst = append(dst[:elements], "null"...) // and neither must the content beside it
			}
		case m.dropsWhole(at, here, drop):
			dst = dst[:from]
			continue
		default:
			dst = append(dst, value...)
		}
		first = false
	}
	if dst = append(dst, '}'); nested {
		dst = append(dst, m.b[m.body.To:]...)
	}
	return dst, true
}

// place is where a part stands in the JSON. A call that LangChain lists twice has two.
type place struct {
	Span
	part int
}

// places returns the places of all parts, in the order of the JSON.
func (m *Message) places() []place {
	x := m.indexed()
	x.places = x.places[:0]
	for i := range m.Parts {
		x.places = append(x.places, place{m.Parts[i].Raw, i})
		if listed := m.listedCall(&m.Parts[i]); !listed.None() {
			x.places = append(x.places, place{listed, i})
		}
	}
	slices.SortFunc(x.places, func(a, b place) int { return cmp.Compare(a.From, b.From) })
	return x.places
}

// cutPlaces returns the places that begin in the value at s, in the order of their parts, and those
// after it.
func cutPlaces(places []place, s Span) (here, rest []place) {
	for len(places) > 0 && places[0].From < s.From {
		places = places[1:]
	}
	n := 0
	for n < len(places) && places[n].From < s.To {
		n++
	}
	slices.SortFunc(places[:n], func(a, b place) int { return cmp.Compare(a.part, b.part) })
	return places[:n], places[n:]
}

// isList says whether an empty array may stay as the value of this member.
func (m *Message) isList(key []byte) bool {
	return jsonscan.Equal(key, "parts") || jsonscan.Equal(key, "content")
}

// holdsCalls says whether the value at s is a list like "tool_calls" that parts were read from.
func (m *Message) holdsCalls(s Span, key []byte, here []place) bool {
	if isMember(key, "toolInvocations", "experimental_attachments") {
		return len(here) > 0
	}
	return (jsonscan.Equal(key, "tool_calls") || m.Library && isMember(key, "toolCalls", "invalid_tool_calls", "images")) && m.b[s.From] == '['
}

// isPart says whether the value at s is a part by itself.
func (m *Message) isPart(s Span) bool { return len(m.Parts) > 0 && m.Parts[0].Raw == s }

// dropsWhole says whether the value at s is a part by itself, and dropped.
func (m *Message) dropsWhole(s Span, here []place, drop func(i int) bool) bool {
	for _, p := range here {
		if p.Span == s && s != m.Content {
			return drop(p.part)
		}
	}
	return false
}

// appendList appends the array at s without what is dropped of it.
func (m *Message) appendList(dst []byte, s Span, here []place, drop func(i int) bool) []byte {
	dst = append(dst, '[')
	first := true
	for _, p := range here {
		if p.From > s.From && p.To < s.To && !drop(p.part) {
			if !first {
				dst = append(dst, ',')
			}
			first = false
			dst = append(dst, p.Of(m.b)...)
		}
	}
	return append(dst, ']')
}
