package message

import "github.com/fastpaca/context-store/internal/jsonscan"

// index remembers lookups that would otherwise search the whole message for each of its parts. Few
// messages need any of them, so each is made at its first use.
type index struct {
	// blocks has the first call in the content for each id, and unnamed the calls without an
	// id, both as indexes of parts. They cover the first scanned parts.
	blocks  map[uint64]int
	unnamed []int
	scanned int

	// listed has the first element of "tool_calls" for each id, if hasListed.
	listed    map[uint64]Span
	hasListed bool

	stopReason fact
	// provider is the result of modelProvider, if hasProvider.
	provider    Shape
	hasProvider bool
	// fallback is the index of the last "fallback" block or 0, if soughtFallback.
	fallback       int
	soughtFallback bool

	places []place // scratch of AppendWithout
}

// fact is a property of a message that is looked up once.
type fact struct{ known, holds bool }

// indexed returns the index of the message that was read last.
func (m *Message) indexed() *index {
	if m.index == nil {
		m.index = &index{}
	}
	return m.index
}

// reset empties the index, and keeps its memory.
func (x *index) reset() {
	*x = index{blocks: emptied(x.blocks), unnamed: x.unnamed[:0], listed: emptied(x.listed), places: x.places[:0]}
}

// emptied returns an empty map: m, unless that is large. Clearing a map takes as long as it was at
// its largest, so many small uses after a large one would be quadratic.
func emptied[V any](m map[uint64]V) map[uint64]V {
	const retain = 64
	if len(m) > retain {
		return nil
	}
	clear(m)
	return m
}

// hasCallSoFar is Has(KindCall) while Read is still adding parts.
func (m *Message) hasCallSoFar() bool {
	for m.firstCall < len(m.Parts) && m.Parts[m.firstCall].Kind != KindCall {
		m.firstCall++
	}
	return m.firstCall < len(m.Parts)
}

// indexBlocks returns the index, with all calls in the content that Read has added so far.
func (m *Message) indexBlocks() *index {
	x := m.indexed()
	if x.blocks == nil {
		x.blocks = map[uint64]int{}
	}
	for ; x.scanned < len(m.Parts); x.scanned++ {
		p := &m.Parts[x.scanned]
		if p.Kind != KindCall || !m.inContent(p) {
			continue
		}
		if p.ID == 0 {
			x.unnamed = append(x.unnamed, x.scanned)
		} else if _, repeated := x.blocks[p.ID]; !repeated {
			x.blocks[p.ID] = x.scanned
		}
	}
	return x
}

// listedCalls returns the first element of "tool_calls" for each id.
func (m *Message) listedCalls() map[uint64]Span {
	x := m.indexed()
	if x.hasListed {
		return x.listed
	}
	x.hasListed = true
	calls := m.find(m.top, "tool_calls")
	if calls.None() || m.b[calls.From] != '[' {
		return x.listed
	}
	if x.listed == nil {
		x.listed = map[uint64]Span{}
	}
	for list := jsonscan.ValidArray(m.b, calls.From); list.Next(); {
		call := Part{Raw: Span{list.Start(), list.Start() + len(list.Value())}}
		if m.tie(&call, Lookup(m.b, call.Raw, "id")) && x.listed[call.ID].None() {
			x.listed[call.ID] = call.Raw
		}
	}
	return x.listed
}

// hasStopReason reports whether the message has Anthropic's "stop_reason", even if it is null.
func (m *Message) hasStopReason() bool {
	x := m.indexed()
	if !x.stopReason.known {
		x.stopReason = fact{known: true, holds: m.HasMember("stop_reason")}
	}
	return x.stopReason.holds
}

// modelProvider returns the provider that LangChain has noted in the message, if its reasoning is
// signed, else Any.
func (m *Message) modelProvider() Shape {
	x := m.indexed()
	if x.hasProvider {
		return x.provider
	}
	x.hasProvider = true
	switch plain(text(m.find(m.top, "response_metadata").Of(m.b), "model_provider")) {
	case "anthropic":
		x.provider = Anthropic
	case "bedrock_converse":
		x.provider = Bedrock
	case "google_genai", "google_vertexai":
		x.provider = Gemini
	}
	return x.provider
}
