package untrusted

import (
	"bytes"
	"slices"
	"strconv"
	"sync"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store/turn/record"
)

// The scope view shows the messages of these roles, in any spelling. It shows no other role: that
// of a system prompt, a LangGraph record or an application's own notes.
var visibleRoles = []message.Role{message.RoleUser, message.RoleAssistant, message.RoleTool}

// visibleItems are the kinds of OpenAI's items without a role that the scope view shows.
var visibleItems = []message.Kind{message.KindCall, message.KindResult, message.KindCallResult, message.KindReasoning}

var readers = sync.Pool{New: func() any { return new(message.Message) }}

// Visible reports whether the scope view may show a message of the live view. It needs the message
// as it is stored, because a conversion may lose the role.
func Visible(stored []byte) bool {
	m := readers.Get().(*message.Message)
	defer readers.Put(m)
	defer m.Forget()
	if m.Read(stored) != nil {
		return false
	}
	if !m.RoleRaw.None() {
		return slices.Contains(visibleRoles, m.Role)
	}
	return m.Item && len(m.Parts) == 1 && slices.Contains(visibleItems, m.Parts[0].Kind)
}

// publicFields are those fields of a stored response of the gateway that the scope view shows. The
// others have the model, its costs, and whatever the provider repeats of the application's request.
var publicFields = []string{"id", "object", "created_at", "status", "incomplete_details", "conversation", "previous_response_id"}

// Strip returns a message without the record of its turn, which names hidden messages, the model and
// its costs. Of a response it leaves the publicFields. The argument is not changed.
func Strip(stored []byte) []byte { return withPublicResponse(record.Strip(stored)) }

// Show returns nil for a message that is not Visible, and otherwise the message for items.Show, which
// removes the record of a turn itself.
func Show(stored []byte) []byte {
	if !Visible(stored) {
		return nil
	}
	return withPublicResponse(stored)
}

func withPublicResponse(stored []byte) []byte {
	if !bytes.Contains(stored, []byte(`"response":{"inputs":`)) { // as the gateway writes it
		return stored
	}
	from, to := 0, 0
	for _, name := range []string{"metadata", "response", "fields"} {
		from, to = jsonscan.Locate(stored, from, name)
		if to == 0 || stored[from] != '{' {
			return stored
		}
	}
	public := jsonscan.AppendWithout(nil, stored[from:to], func(key, _ []byte) bool { return !slices.Contains(publicFields, jsonscan.String(key)) })
	return slices.Concat(stored[:from], public, stored[to:])
}

// WithoutRecord applies Strip to the field "message" of a response or an event.
func WithoutRecord(object []byte) []byte {
	from, to := jsonscan.Locate(object, 0, "message")
	stripped := Strip(object[from:to])
	if len(stripped) == to-from {
		return object
	}
	return slices.Concat(object[:from], stripped, object[to:])
}

// Seq returns the seq of a stored message.
func Seq(text []byte) uint64 {
	seq, _ := strconv.ParseUint(string(jsonscan.Lookup(text, "seq")), 10, 64)
	return seq
}

// Filter appends a JSON object to dst, with only those elements of its array name that keep
// accepts, after Strip.
func Filter(dst, object []byte, name string, keep func(element []byte) bool) []byte {
	dst = append(dst, '{')
	for m := jsonscan.Object(object, 0); m.Next(); {
		key, value := m.Key(), m.Value()
		if dst = append(append(comma(dst), key...), ':'); !jsonscan.Equal(key, name) {
			dst = append(dst, value...)
			continue
		}
		dst = append(dst, '[')
		for all := jsonscan.Array(value, 0); all.Next(); {
			if element := all.Value(); keep(element) {
				dst = append(comma(dst), Strip(element)...)
			}
		}
		dst = append(dst, ']')
	}
	return append(dst, '}')
}
