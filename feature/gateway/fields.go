package gateway

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store/turn"
)

// Applications give their messages fields and roles of their own, such as "sender" or "data". Only the
// provider can tell these from a new feature of its protocol, so they are sent until an error names them.

const (
	// maxRejectedBytes bounds the names that a conversation remembers, and maxRejectedFields the calls
	// that it takes to learn them from a provider that names one at a time.
	maxRejectedBytes, maxRejectedFields = 1024, 32
	// maxSoughtNames bounds the different names that are sought in an error.
	maxSoughtNames = 1000
)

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

// fieldNames is a comparable set of names. Each is quoted, and ends a line.
type fieldNames string

func (s fieldNames) has(name string) bool {
	return strings.Contains("\n"+string(s), "\n"+string(quote(name))+"\n")
}

// with returns the set with another name, unless it is full.
func (s fieldNames) with(name string) fieldNames {
	more := string(s) + string(quote(name)) + "\n"
	if s.has(name) || len(more) > maxRejectedBytes || strings.Count(more, "\n") > maxRejectedFields {
		return s
	}
	return fieldNames(more)
}

// removeFrom removes these fields from the messages of a call.
func (s fieldNames) removeFrom(list *messageList, protocol message.Shape) {
	if s == "" {
		return
	}
	messages := list.split()
	for i, text := range messages {
		m := jsonscan.ParseFields(text)
		names := slices.DeleteFunc(removableFields(m, protocol), func(name string) bool { return !s.has(name) })
		if len(names) > 0 {
			messages[i] = m.Without(names...).Encode()
		}
	}
}

// dropNamedFields concedes the undefined fields and roles that the error names, and reports whether
// that changes the request.
func (x *exchange) dropNamedFields() (changed bool, err error) {
	t, protocol := x.turn, x.request.shape()
	if t.Reads == turn.WholeRequest {
		return false, nil
	}
	blame := blameOf(x.failure)
	before, converts := t.blamed, false
	for _, text := range x.sentMessages() {
		m := jsonscan.ParseFields(text)
		for _, name := range removableFields(m, protocol) {
			if blame.names(name) {
				t.rejectedFields = t.rejectedFields.with(name)
			}
		}
		role := m.Text("role")
		hasOtherRole := role != "" && !slices.Contains(definedRoles[protocol], role)
		// In an error about signed thinking, Claude says "system" of the prompt.
		hasNamedRole := hasOtherRole && (blame.names("role") || blame.names(role) && !blame.names("thinking"))
		// Such a message may be sent whole only for the sake of a field that is now removed.
		isInPromptsPlace := hasOtherRole && role == "system"
		isEmpty := role == "user" && jsonscan.IsEmpty(m.Get("content"))
		converts = converts || hasNamedRole || t.rejectedFields != "" && (isInPromptsPlace || isEmpty)
	}
	if converts && !t.convertsRoles {
		unconverted := hashPieces(x.prepare())
		t.want.StandardFields = true
		if err := t.restart(x.request.Context()); err != nil {
			return false, err
		}
		t.convertsRoles = unconverted != hashPieces(x.prepare())
	}
	return t.blamed != before, nil
}

// blame finds names in the text of an error.
type blame struct {
	text   string
	sought map[string]bool
}

func blameOf(failure []byte) blame {
	text := failure
	// The keys of an error, such as "code" and "message", blame no field of these names.
	if start, end, err := jsonscan.Document(failure); err == nil {
		text = appendStrings(nil, failure[start:end])
	}
	return blame{string(text[:min(len(text), maxErrorText)]), map[string]bool{}}
}

// appendStrings appends the strings in a JSON value, each on a line.
func appendStrings(dst, value []byte) []byte {
	if value[0] == '"' {
		return append(jsonscan.Unescape(dst, value), '\n')
	}
	for _, element := range jsonscan.List(value) {
		dst = appendStrings(dst, element)
	}
	for _, f := range jsonscan.ParseFields(value) {
		if f.Name != "input" { // Pydantic repeats the whole message there
			dst = appendStrings(dst, f.Value)
		}
	}
	return dst
}

// names reports whether the error has a name as a whole word.
func (b blame) names(name string) bool {
	if _, known := b.sought[name]; !known && len(b.sought) < maxSoughtNames {
		b.sought[name] = hasWord(b.text, name)
	}
	return b.sought[name]
}

func hasWord(text, word string) bool {
	// Scripts without case, such as Chinese, put no space around a name.
	isInWord := func(c rune) bool {
		return c == '_' || c == '-' || unicode.In(c, unicode.Lower, unicode.Upper, unicode.Digit)
	}
	for from := 0; word != ""; {
		at := strings.Index(text[from:], word)
		if at < 0 {
			break
		}
		before, _ := utf8.DecodeLastRuneInString(text[:from+at])
		from += at + len(word)
		after, _ := utf8.DecodeRuneInString(text[from:])
		if !isInWord(before) && !isInWord(after) {
			return true
		}
	}
	return false
}
