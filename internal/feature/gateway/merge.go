package gateway

import "slices"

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
}

// find returns a field of an object, or nil.
func (m *merged) find(name string) *merged {
	for _, p := range m.parts {
		if p.name == name {
			return p
		}
	}
	return nil
}

// scalar returns the JSON of a field that is neither an object nor an array, or "".
func (m *merged) scalar(name string) string {
	if p := m.find(name); p != nil {
		return string(p.value)
	}
	return ""
}

// add merges the next delta, which is valid JSON. It reports false past maxMergedParts.
func (m *merged) add(delta []byte) (ok bool) {
	empty := delta[0] == 'n' || string(delta) == `""`
	switch {
	case empty && m.kind != 0 && m.kind != 'n':
		return true
	case m.kind != delta[0]:
		m.kind, m.value, m.parts = delta[0], m.value[:0], nil
	}
	switch {
	case m.kind == '{':
		return m.addFields(parseObject(delta))
	case m.kind == '[':
		for _, element := range elements(delta) {
			if !m.elementFor(parseObject(element)).add(element) || len(m.parts) > maxMergedParts {
				return false
			}
		}
	case m.kind == '"' && len(m.value) > 0 && slices.Contains(streamedFields, m.name):
		m.value = append(m.value[:len(m.value)-1], delta[1:]...)
	default:
		m.value = append(m.value[:0], delta...)
	}
	return true
}

// addFields merges the fields of a delta into an object.
func (m *merged) addFields(delta object) (ok bool) {
	m.kind = '{'
	for _, f := range delta {
		p := m.find(f.name)
		if p == nil {
			p = &merged{name: f.name}
			m.parts = append(m.parts, p)
		}
		if !p.add(f.value) || len(m.parts) > maxMergedParts {
			return false
		}
	}
	return true
}

// elementFor returns the element of an array that a delta continues, or a new one. Some servers
// give every tool call the index 0, or none, so the id counts too.
func (m *merged) elementFor(delta object) *merged {
	index, id := string(delta.get("index")), string(delta.get("id"))
	for _, p := range slices.Backward(m.parts) {
		if index == "" && m.name != "tool_calls" {
			break
		}
		if index != "" && p.scalar("index") != index {
			continue
		}
		differs := func(name, value string) bool {
			old := p.scalar(name)
			return len(value) > len(`""`) && len(old) > len(`""`) && old != "null" && old != value
		}
		if differs("id", id) || differs("type", string(delta.get("type"))) {
			break
		}
		return p
	}
	m.parts = append(m.parts, &merged{})
	return m.parts[len(m.parts)-1]
}

// encode returns the JSON of the value. The index of a tool call belongs to the stream, and is left
// out.
func (m *merged) encode() []byte {
	switch m.kind {
	case '{':
		var o object
		for _, p := range m.parts {
			o = append(o, field{p.name, p.encode()})
		}
		return o.encode()
	case '[':
		var list [][]byte
		for _, p := range m.parts {
			if m.name == "tool_calls" {
				p.parts = slices.DeleteFunc(p.parts, func(f *merged) bool { return f.name == "index" })
			}
			list = append(list, p.encode())
		}
		return encodeArray(list)
	}
	return m.value
}
