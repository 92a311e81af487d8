package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// streamedFields are the strings that arrive in pieces. Every other value replaces the one before,
// as in the SDKs, because some servers repeat "role", "id" or "name" in each delta.
var streamedFields = []string{
	"content", "refusal", "reasoning", "reasoning_content", "arguments", "input", "text", "summary",
	"transcript", "data", "thinking", "partial_json",
}

// maxMergedParts bounds the fields of one object and the elements of one array in a reply.
const maxMergedParts = 10_000

// merged is the value that a series of deltas adds up to. Strings keep their escapes, so a
// surrogate pair that is split between two deltas comes together again.
type merged struct {
	name  string
	value []byte // of anything but an object or array
	kind  byte   // the first byte of the JSON
	parts []*merged
	// byKey finds parts: the fields of an object by name, and the newest element of an array for
	// each JSON of its "index".
	byKey map[string]*merged
}

// addPart appends a field or an element.
func (m *merged) addPart(key string, p *merged) *merged {
	if m.byKey == nil {
		m.byKey = map[string]*merged{}
	}
	m.parts = append(m.parts, p)
	m.byKey[key] = p
	return p
}

// scalar returns the JSON of a field that is neither an object nor an array, or nil.
func (m *merged) scalar(name string) []byte {
	if p := m.byKey[name]; p != nil {
		return p.value
	}
	return nil
}

// add merges the next delta. It fails past maxMergedParts.
func (m *merged) add(node jsonscan.Node) error {
	delta := node.JSON()
	empty := delta[0] == 'n' || string(delta) == `""`
	switch {
	case empty && m.kind != 0 && m.kind != 'n':
		return nil
	case m.kind != delta[0]:
		m.kind, m.value, m.parts, m.byKey = delta[0], m.value[:0], nil, nil
	}
	switch {
	case m.kind == '{':
		return m.addFields(node)
	case m.kind == '[':
		for element := range node.Children() {
			if m.elementFor(element, element == node.First()).add(element) != nil || len(m.parts) > maxMergedParts {
				return errLargeReply
			}
		}
	case m.kind == '"' && len(m.value) > 0 && slices.Contains(streamedFields, m.name):
		m.value = append(m.value[:len(m.value)-1], delta[1:]...)
	default:
		m.value = append(m.value[:0], delta...)
	}
	return nil
}

// addFields merges the fields of a delta into an object, but for those named in except.
func (m *merged) addFields(delta jsonscan.Node, except ...string) error {
	m.kind = '{'
	for f := range delta.Children() {
		if slices.Contains(except, string(f.Name())) {
			continue
		}
		if m.field(f.Name()).add(f) != nil || len(m.parts) > maxMergedParts {
			return errLargeReply
		}
	}
	return nil
}

// field returns the field of an object with this name, and adds it if it is new.
func (m *merged) field(name []byte) *merged {
	p := m.byKey[string(name)]
	if p == nil {
		key := string(name)
		p = m.addPart(key, &merged{name: key})
	}
	return p
}

// replace discards the value so far, even for an empty one.
func (m *merged) replace(node jsonscan.Node) {
	*m = merged{name: m.name, value: bytes.Clone(node.JSON())}
}

// elementFor returns the element of an array that a delta continues, or a new one. Some servers
// give every tool call the index 0, or none, so the id counts too. Without an index, only the first
// element of a delta can continue a call, and not if it names a function after whole arguments.
func (m *merged) elementFor(delta jsonscan.Node, first bool) *merged {
	index := delta.Get("index").JSON()
	var p *merged
	if index != nil {
		p = m.byKey[string(index)]
	} else if m.name == "tool_calls" && len(m.parts) > 0 && first {
		p = m.parts[len(m.parts)-1]
		if len(delta.Text("id")) == 0 && len(delta.Object("function").Text("name")) > 0 && p.hasWholeArguments() {
			p = nil
		}
	}
	if p == nil || p.contradicts(delta, "id") || p.contradicts(delta, "type") {
		return m.addPart(string(index), &merged{})
	}
	return p
}

// hasWholeArguments reports whether the arguments of a tool call so far end an object.
func (m *merged) hasWholeArguments() bool {
	function := m.byKey["function"]
	return function != nil && bytes.HasSuffix(function.scalar("arguments"), []byte(`}"`)) &&
		json.Valid(jsonscan.Unescape(nil, function.scalar("arguments")))
}

// contradicts reports whether an object and a delta have different values for a field.
func (m *merged) contradicts(delta jsonscan.Node, name string) bool {
	old, value := m.scalar(name), delta.Get(name).JSON()
	return len(value) > len(`""`) && len(old) > len(`""`) && string(old) != "null" && !bytes.Equal(old, value)
}

// encode returns the JSON of the value. The index of a tool call belongs to the stream, and is left
// out.
func (m *merged) encode() []byte {
	switch m.kind {
	case '{':
		var o jsonscan.Fields
		for _, p := range m.parts {
			o = append(o, jsonscan.Field{p.name, p.encode()})
		}
		return o.Encode()
	case '[':
		if m.name == "tool_calls" {
			m.orderByIndex()
		}
		var list [][]byte
		for _, p := range m.parts {
			if m.name == "tool_calls" {
				p.parts = slices.DeleteFunc(p.parts, func(f *merged) bool { return f.name == "index" })
			}
			list = append(list, p.encode())
		}
		return jsonscan.AppendList(nil, list)
	}
	return m.value
}

// orderByIndex sorts the elements of an array, as the SDKs do with tool calls that begin out of
// order. If an index is missing or repeated, the indexes say nothing about the order.
func (m *merged) orderByIndex() {
	if len(m.byKey) != len(m.parts) || m.byKey[""] != nil {
		return
	}
	slices.SortStableFunc(m.parts, func(a, b *merged) int {
		first, second := a.scalar("index"), b.scalar("index")
		return cmp.Or(cmp.Compare(len(first), len(second)), bytes.Compare(first, second))
	})
}

func encodeNumber(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }

func quote(text string) []byte { return jsonscan.AppendQuoted(nil, text) }
