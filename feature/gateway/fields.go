package gateway

import (
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/internal/message"
)

// Applications give their messages fields and roles of their own, such as "sender" or "data". Only the
// provider can tell these from a new feature of its protocol, so they are sent until an error names them.

// definedFields has the fields that each protocol defines for a message.
var definedFields = map[message.Shape][]string{
	message.Anthropic: {"role", "content"},
	message.Chat:      {"role", "content", "name", "tool_calls", "tool_call_id", "function_call", "refusal", "audio"},
	message.Responses: {"type", "id", "status", "role", "content", "phase"},
}

// definedCallFields are those of the items of Responses that call the client's tools, or have their results.
var definedCallFields = []string{"type", "id", "status", "call_id", "name", "namespace", "caller", "arguments", "input", "output"}

// definedRoles has the roles that every server of a protocol accepts among the messages.
var definedRoles = map[message.Shape][]string{
	message.Anthropic: {"user", "assistant"},
	message.Chat:      {"system", "developer", "user", "assistant", "tool", "function"},
	message.Responses: {"system", "developer", "user", "assistant"},
}

// shape returns the protocol of a request for a reply.
func (r *request) shape() message.Shape {
	switch {
	case r.list == "input":
		return message.Responses
	case strings.HasSuffix(r.URL.Path, "/messages"):
		return message.Anthropic
	}
	return message.Chat
}

// removableFields returns the names of the fields of a message that its protocol does not define,
// except for reasoning and signatures.
func removableFields(m jsonscan.Fields, protocol message.Shape) (names []string) {
	defined := definedFields[protocol]
	role := m.Text("role")
	if protocol == message.Anthropic && role == "system" {
		defined = []string{"role", "content", "output_config", "clear_at"}
	}
	if protocol == message.Responses {
		switch strings.TrimSuffix(m.Text("type"), "_output") {
		case "", "message":
		case "function_call", "custom_tool_call":
			defined = definedCallFields
		default:
			return nil // any field of another item may be its content
		}
	}
	// A user's "isThinking" or "signature" is neither, and Claude has both only in its content.
	mayReason := role != "user" && protocol != message.Anthropic
	for _, f := range m {
		if slices.Contains(defined, f.Name) {
			continue
		}
		isReasoning := reasoningName.MatchString(strings.ToLower(f.Name)) || nestedSignature.Match(f.Value)
		if !mayReason || !isReasoning {
			names = append(names, f.Name)
		}
	}
	return names
}

// removeFields removes the rejected fields from the messages of a call.
func removeFields(list *messageList, rejected []ladder.ID, protocol message.Shape) {
	if len(rejected) == 0 {
		return
	}
	isAccepted := func(name string) bool { return !slices.Contains(rejected, ladder.IDOf(name)) }
	messages := list.split()
	for i, text := range messages {
		m := jsonscan.ParseFields(text)
		names := slices.DeleteFunc(removableFields(m, protocol), isAccepted)
		if len(names) > 0 {
			messages[i] = m.Without(names...).Encode()
		}
	}
}

// namedIn returns a rung without the undefined fields and roles of the messages that an error names.
func namedIn(e *ladder.Error, messages [][]byte, protocol message.Shape) (r ladder.Rung) {
	for _, text := range messages {
		m := jsonscan.ParseFields(text)
		for _, name := range removableFields(m, protocol) {
			if e.Names(name) {
				r.Fields = append(r.Fields, ladder.IDOf(name))
			}
		}
		role := m.Text("role")
		hasOtherRole := role != "" && !slices.Contains(definedRoles[protocol], role)
		// In an error about signed thinking, Claude says "system" of the prompt.
		r.Roles = r.Roles || hasOtherRole && (e.Names("role") || e.Names(role) && !e.Names("thinking"))
	}
	return r
}

// isWholeForItsFields reports whether a message may be sent as it came only for the sake of a field. Once that
// is removed, it needs the conversion of a stored one.
func isWholeForItsFields(text []byte, protocol message.Shape) bool {
	m := jsonscan.ParseFields(text)
	isEmpty := m.Text("role") == "user" && jsonscan.IsEmpty(m.Get("content"))
	return isEmpty || isMisplacedPrompt(text, protocol)
}

// isMisplacedPrompt reports whether a message has the role that many servers of Messages reject among the others.
func isMisplacedPrompt(text []byte, protocol message.Shape) bool {
	return protocol == message.Anthropic && jsonscan.String(jsonscan.Lookup(text, "role")) == "system"
}
