package chatfile

import (
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/internal/message"
)

// A provider gets the unknown fields of a message that is stored in its format. So only known
// fields stay in a message, and other columns become its metadata.
var (
	coreFields = []string{"role", "content", "parts", "id"}
	// callFields maps the folded columns with tool calls to their fields. A table has JSON in them
	// as text, except in the id.
	callFields = map[string]string{
		"toolcallid": "tool_call_id", "toolcalls": "tool_calls", "functioncall": "function_call", "toolinvocations": "toolInvocations",
	}
	// providerFields are the other fields that providers and libraries give to a model.
	providerFields = []string{
		"refusal", "audio", "annotations", "reasoning", "reasoning_content", "reasoning_details", "thinking", "thinking_blocks",
		"images", "tool_name", "cache_control", "extra_content", "providerOptions", "experimental_attachments",
	}
	// libraryFields are fields of messages, but have other meanings as the columns of a table.
	libraryFields = []string{"name", "token_count", "created_at", "createdAt", "timestamp", "model", "usage", "weight"}
	// itemFields are the fields of a message item of OpenAI Responses.
	itemFields = []string{"type", "status", "phase"}
)

// isMessageField reports whether f is a field of the message o, rather than another column.
func isMessageField(p *parsedRow, o object, f field) bool {
	role := o.get("role").text()
	switch {
	case slices.Contains(coreFields, f.name):
		return true
	case f.name == "name" && (role == "tool" || role == "function"):
		return !f.value.isEmpty()
	case p.from == fromCSV:
		return false
	case slices.Contains(itemFields, f.name):
		return o.get("type").text() == "message" && o.get("content").is('[')
	}
	return slices.Contains(providerFields, f.name) || !p.tabular() && slices.Contains(libraryFields, f.name)
}

// withMetadata returns a message with the fields of o for which stays is true, and its calls. The
// other columns become its metadata, and p.others.
func (r *reader) withMetadata(p *parsedRow, o object, stays func(field) bool) (m object, _ error) {
	var own, others object
	for _, f := range o {
		call := callFields[r.folded(f.name)]
		switch {
		case isDropped(f):
		case call != "":
			v, err := callColumn(f, call)
			if err != nil {
				return nil, err
			}
			r.use(f.name, call)
			m = m.with(call, v)
		case r.folded(f.name) == "metadata" && f.value.embedded().is('{'):
			r.use(f.name, "metadata")
			own = f.value.embedded().object()
		case f.name != "metadata" && stays(f):
			m = append(m, f)
		default:
			if !r.means(f.name, meansOwner) {
				r.use(f.name, "")
			}
			if !f.value.isEmpty() {
				others = append(others, f)
			}
		}
	}
	p.others = slices.Clone(others)
	for _, f := range own {
		// Rows without a column for their conversation may have its id here.
		if p.conversation == "" && p.from != fromNamedList && r.means(f.name, meansConversation) {
			p.others = append(p.others, f)
		}
	}
	if metadata := merged(own, others); len(metadata) > 0 {
		m = append(m, field{"metadata", metadata.json()})
	}
	return m, nil
}

// isDropped reports whether f is the store's own, or a null that the store would reject.
func isDropped(f field) bool {
	switch {
	case slices.Contains(message.AssignedFields, f.name):
		return true
	case slices.Contains(message.StoreFields, f.name), f.name == "id":
		return f.value.isNull() || string(f.value) == `""`
	}
	return f.name == "parts" && f.value.isEmpty()
}

// callColumn returns the value of one of callFields, and nil if the column is empty.
func callColumn(f field, name string) (value, error) {
	if f.value.isNull() || string(f.value) == `""` {
		return nil, nil
	}
	if name == "tool_call_id" {
		return f.value, nil
	}
	v := f.value.embedded()
	switch {
	case v != nil && v.isNull():
		return nil, nil
	case name == "function_call" && !v.is('{'):
		return nil, fmt.Errorf("%q is not a JSON object", f.name)
	case name != "function_call" && !v.is('['):
		return nil, fmt.Errorf("%q is not a JSON array", f.name)
	}
	return v, nil
}
