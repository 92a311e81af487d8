package chatfile

import (
	"fmt"
	"slices"
	"strings"
)

// contentColumn returns the index of the content, or -1. LibreChat has "content" and "text", and
// fills either.
func (r *reader) contentColumn(o object) int {
	best := r.find(o, meansContent)
	text := o.index("text")
	if best >= 0 && o[best].value.isEmpty() && text >= 0 && !o[text].value.isEmpty() && !r.chosen(meansContent) {
		return text
	}
	return best
}

// content returns the content of a row, as the field "content" or "parts". isJSON says that a
// string in the column may hold JSON.
func (r *reader) content(p *parsedRow, f field, isJSON bool) (field, error) {
	v := f.value
	inner := v.embedded()
	switch {
	case !v.is('"'):
	case isJSON && (inner.is('"') || isStructured(inner) || string(inner) == "[]"):
		v = inner // anything else is text, which such columns have beside JSON
	case p.tabular() && !r.chosen(meansContent) && isStructured(inner):
		return f, ambiguous("%q holds JSON with the parts of a message; read it with --column parts=%s, "+
			"or keep it as text with --column content=%s", f.name, f.name, f.name)
	}
	if isJSON {
		r.use(f.name, meansParts)
	}
	wrapper := v.object()
	switch {
	case wrapper.get("parts").is('['): // Mastra
		return field{"parts", plainParts(wrapper.get("parts"))}, nil
	case isStructured(v) && wrapper != nil:
		if !wrapper.get("tool_calls").isEmpty() || wrapper.index("tool_call_id") >= 0 {
			return f, ambiguous("%q holds a whole message; read it with --column role= instead", f.name)
		}
		v = wrapper.get("content")
	}
	return field{"content", plainParts(v)}, nil
}

// isStructured reports whether v is a list of parts, or an object with the content of a message.
// Other JSON, such as a reply in JSON mode, is text.
func isStructured(v value) bool {
	if o := v.object(); o != nil {
		return isStructured(o.get("parts")) && o.get("parts").is('[') || o.index("role") >= 0 && o.index("content") >= 0
	}
	return slices.ContainsFunc(v.list(), func(part value) bool {
		o := part.object()
		kind := o.get("type").text()
		isPart := func(word string) bool { return strings.HasPrefix(kind, word) || strings.HasSuffix(kind, word) }
		return slices.ContainsFunc(partWords, isPart) || len(o) == 1 && o.get("text").is('"')
	})
}

// partWords begin or end the types of the parts that providers and libraries have.
var partWords = []string{"text", "tool", "image", "file", "reasoning", "thinking"}

// partsColumn returns the JSON array in a column for parts.
func partsColumn(f field) (value, error) {
	if f.value.isEmpty() {
		return f.value, nil
	}
	list := f.value.embedded()
	if wrapped := list.object().get("parts"); wrapped != nil {
		list = wrapped
	}
	if !list.is('[') {
		return nil, fmt.Errorf("%q is not a JSON array", f.name)
	}
	return plainParts(list), nil
}

// plainParts converts the parts whose text or call is in a "value": LLaMA-Factory writes
// {"type":"text","value":...}, and the Assistants API {"type":"text","text":{"value":...}}.
func plainParts(content value) value {
	parts := content.list()
	changed := false
	for i, part := range parts {
		o := part.object()
		kind := o.get("type").text()
		if calls := toolCalls(o.get("value")); kind == "tool_call" && len(calls) == 1 {
			parts[i] = calls[0]
			changed = true
		}
		if kind != "text" && kind != "reasoning" || o.get("text").is('"') {
			continue
		}
		for _, text := range []value{o.get("value"), o.get("text").object().get("value")} {
			if text.is('"') {
				parts[i] = textPart(kind, text.text())
				changed = true
			}
		}
	}
	if !changed {
		return content
	}
	return array(parts)
}
