package fulltext

import "github.com/fastpaca/context-store/internal/jsonscan"

// Most messages are a role and text. Classifying their parts by the rules of every provider would
// take longer than the rest of a search, so they have a fast path. It accepts only fields that it
// knows, and a test compares it with the slow path.

// readPlain adds the text of a message that has nothing else, and returns its role. For any other
// message it returns "".
func (x *Extractor) readPlain(stored []byte) (role string) {
	hasContent := false
	o := jsonscan.Object(stored, 0)
	for o.Next() {
		switch string(o.Key()) {
		case `"seq"`, `"id"`, `"name"`, `"metadata"`, `"token_count"`, `"inserted_at"`:
		case `"role"`:
			if role = plainRole(o.Value()); role == "" {
				return ""
			}
		case `"content"`, `"parts"`:
			if hasContent || !x.readPlainContent(&o) {
				return ""
			}
			hasContent = true
		case `"refusal"`, `"annotations"`, `"audio"`, `"function_call"`, `"tool_calls"`:
			// OpenAI's SDKs write these out even if they are not set.
			if v := string(o.Value()); v != "null" && v != "[]" {
				return ""
			}
		default:
			return ""
		}
	}
	if _, err := o.End(); err != nil {
		return ""
	}
	return role
}

func plainRole(quoted []byte) string {
	switch string(quoted) {
	case `"user"`:
		return "user"
	case `"assistant"`:
		return "assistant"
	}
	return ""
}

// readPlainContent adds the current value of o, and reports whether it is all text.
func (x *Extractor) readPlainContent(o *jsonscan.Members) bool {
	if o.Kind() == '"' && string(o.Key()) == `"content"` {
		x.add(o.Value())
		return true
	}
	list := o.Array()
	for list.Next() {
		var typ, text []byte
		part := list.Object()
		for part.Next() {
			switch key := part.Key(); {
			case string(key) == `"type"` && typ == nil:
				typ = part.Value()
			case string(key) == `"text"` && text == nil && part.Kind() == '"':
				text = part.Value()
			default:
				return false
			}
		}
		if !list.LeaveObject(&part) || string(typ) != `"text"` || text == nil {
			return false
		}
		x.add(text)
	}
	return o.LeaveArray(&list)
}
