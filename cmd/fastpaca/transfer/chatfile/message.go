package chatfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// roles maps the folded roles of files to those of the store.
var roles = map[string]string{
	"user": "user", "human": "user", "prompter": "user",
	"assistant": "assistant", "gpt": "assistant", "chatgpt": "assistant", "ai": "assistant", "bot": "assistant",
	"chatbot": "assistant", "bing": "assistant", "bard": "assistant", "claude": "assistant", "model": "assistant",
	"system": "system", "developer": "developer", "function": "function",
	"tool": "tool", "observation": "tool", "functionresponse": "tool", "toolresponse": "tool", "toolresult": "tool", "ipython": "tool",
	"functioncall": roleCall, "toolcall": roleCall,
}

// roleCall is ShareGPT's role for a tool call of the assistant.
const roleCall = "function_call"

// Roles are the values of Options.Roles.
var Roles = []string{"user", "assistant", "system", "tool"}

func (r *reader) role(name string) (string, error) {
	if role, chosen := r.opt.Roles[strings.ToLower(strings.TrimSpace(name))]; chosen {
		return role, nil
	}
	if role, known := roles[r.folded(name)]; known {
		return role, nil
	}
	if strings.TrimSpace(name) == "" {
		return "", errors.New("its role is empty")
	}
	return "", fmt.Errorf("its role %.40q is not known; say what it is with --role %.40q, or =assistant, =system, =tool", name, name+"=user")
}

// isMessage reports whether o has a role, a type as Responses items and LangChain messages do, or
// a column with a whole message.
func (r *reader) isMessage(o object) bool {
	if r.find(o, meansRole) >= 0 || r.wholeMessage(o) >= 0 || r.isExchange(o) {
		return true
	}
	hasContent := o.index("data") >= 0 || o.index("kwargs") >= 0 || r.find(o, meansContent) >= 0
	return r.typeColumn(o) >= 0 && (hasContent || r.h.Check(o.json()) == nil)
}

// typeColumn returns the index of the column that may hold the role under another name, or -1.
func (r *reader) typeColumn(o object) int {
	if r.chosen(meansRole) {
		return -1
	}
	return slices.IndexFunc(o, func(f field) bool { return r.folded(f.name) == "type" || r.folded(f.name) == "messagetype" })
}

// wholeMessage returns the index of a content column that holds a whole message, as in the tables
// of LangChain and n8n, or -1.
func (r *reader) wholeMessage(o object) int {
	i := r.find(o, meansContent)
	if i < 0 || r.find(o, meansRole) >= 0 {
		return -1
	}
	inner := o[i].value.embedded().object()
	// Beside a type that may be the role, JSON in a string is more likely a reply.
	isText := o[i].value.is('"') && r.typeColumn(o) >= 0
	if inner == nil || isText && inner.index("role") < 0 && inner.index("data") < 0 && inner.index("kwargs") < 0 {
		return -1
	}
	return i
}

// roleColumn returns the index of the role, and -1 if o is a message that needs none.
func (r *reader) roleColumn(o object, from origin) int {
	at := r.find(o, meansRole)
	if at >= 0 {
		return at
	}
	at = r.typeColumn(o)
	if at < 0 || from == fromCSV {
		return at
	}
	// LangChain's own messages have a type, too. The store reads them as they are.
	isLangChain := o.index("additional_kwargs") >= 0 || o.index("response_metadata") >= 0 || o.index("tool_calls") >= 0
	hasContent := r.find(o, meansContent) >= 0 || r.find(o, meansParts) >= 0
	_, unknown := r.role(o[at].value.text())
	if isLangChain || !hasContent || unknown != nil && r.h.Check(o.json()) == nil {
		return -1
	}
	return at
}

// message converts what is left of a row into a message of the store. It returns nil if the message
// has no content.
func (r *reader) message(p *parsedRow, o object) (object, error) {
	if i := r.wholeMessage(o); i >= 0 {
		return r.innerMessage(p, o, i)
	}
	role := r.roleColumn(o, p.from)
	if role < 0 {
		// The store knows some messages without a role. Their fields are not known here.
		return r.withMetadata(p, o, func(f field) bool { return !r.means(f.name, meansOwner) && f.name != "_id" })
	}
	hasContent := r.find(o, meansContent) >= 0 || r.find(o, meansParts) >= 0
	o, err := r.rename(p, o, role)
	if err != nil {
		return nil, err
	}
	o, err = r.withMetadata(p, o, func(f field) bool { return isMessageField(p, o, f) })
	if err != nil || !hasContent {
		return o, err
	}
	return r.shape(o), nil
}

// innerMessage returns the message in the column o[i]. The other columns become its metadata.
func (r *reader) innerMessage(p *parsedRow, o object, i int) (object, error) {
	r.use(o[i].name, meansContent)
	fields := o[i].value.embedded().object()
	if len(fields) > columnsMax {
		return nil, errColumns
	}
	inner := &parsedRow{from: fromNamedList}
	if err := r.takeTime(inner, &fields); err != nil {
		return nil, err
	}
	if p.timeMs == 0 {
		p.timeMs, p.nanos = inner.timeMs, inner.nanos
	}
	m, err := r.message(inner, fields)
	if m == nil {
		return nil, err
	}
	o = slices.Delete(o, i, i+1)
	r.take(&o, meansID) // it has served for the order
	outer, err := r.withMetadata(p, o, func(field) bool { return false })
	if len(outer) == 0 {
		return m, err
	}
	metadata := merged(m.get("metadata").object(), outer.get("metadata").object())
	return m.without("metadata").with("metadata", metadata.json()), nil
}

// rename gives the role in o[at], the content and the id the names and spellings of the store.
func (r *reader) rename(p *parsedRow, o object, at int) (object, error) {
	name := o[at].value.text()
	if o[at].value.is('{') {
		name = o[at].value.object().get("role").text()
	}
	isUser, isBoolean := truth(o[at].value)
	if isBoolean && r.folded(o[at].name) == createdByUser {
		name = "assistant"
		if isUser {
			name = "user"
		}
	}
	role, err := r.role(name)
	if err != nil {
		return nil, err
	}
	if name == "model" && o.index("parts") >= 0 {
		role = name // Gemini's own
	}
	parts, content, id := r.find(o, meansParts), r.contentColumn(o), r.find(o, meansID)
	moved := func(i int, name, meaning string) {
		r.use(o[i].name, meaning)
		if old := o.index(name); old >= 0 && old != i {
			o[old].name = "original_" + name
		}
		o[i].name = name
	}
	moved(at, "role", meansRole)
	o[at].value = quoted(role)
	if parts >= 0 && parts != content {
		list, err := partsColumn(o[parts])
		if err != nil {
			return nil, err
		}
		moved(parts, "parts", meansParts)
		o[parts].value = list
	}
	if content >= 0 {
		f, err := r.content(p, o[content], parts == content)
		if err != nil {
			return nil, err
		}
		moved(content, f.name, meansContent)
		o[content].value = f.value
	}
	if id >= 0 && o[id].value.text() != "" { // only a string is an id for edits
		moved(id, "id", meansID)
		o[id].value = quoted(o[id].value.text())
	}
	return o, nil
}

// shape converts what no provider has: tool calls and results as plain text, content that is a
// number, and no content at all, for which it returns nil.
func (r *reader) shape(o object) object {
	role, at := o.get("role").text(), o.index("content")
	content := o.get("content")
	switch {
	case role == roleCall:
		o[o.index("role")].value = quoted("assistant")
		if calls := toolCalls(content); calls != nil {
			o[at] = field{"parts", array(calls)}
		}
	case role == "tool" && at >= 0 && o.index("tool_call_id") < 0 && o.index("parts") < 0 && !content.is('['):
		o[at] = field{"parts", array([]value{toolResult(content)})}
	case content.text() != "" && !content.is('"'):
		o[at].value = quoted(content.text())
	case content.isEmpty() && o.get("tool_calls").isEmpty() && o.index("parts") < 0 && r.h.Check(o.json()) != nil:
		return nil
	}
	return o
}

// toolCalls returns the parts for {"name":...,"arguments":...} or a list of those, and nil for
// anything else.
func toolCalls(content value) (parts []value) {
	calls := []value{content.embedded()}
	if calls[0].is('[') {
		calls = calls[0].list()
	}
	for _, call := range calls {
		o := call.object()
		if !o.get("name").is('"') {
			return nil
		}
		arguments := o.get("arguments")
		if inner := arguments.embedded(); inner.is('{') {
			arguments = inner
		}
		parts = append(parts, toolCall(o.get("name"), arguments))
	}
	return parts
}

// The parts of the store's own messages. A result without an id belongs to the call before it.

func textPart(kind, text string) value {
	return object{{"type", quoted(kind)}, {"text", quoted(text)}}.json()
}

func toolCall(name, payload value) value {
	return object{{"type", quoted("tool_call")}}.with("name", name).with("payload", payload).json()
}

func toolResult(output value) value {
	return object{{"type", quoted("tool_result")}}.with("output", output).json()
}

// otherPart keeps what a model cannot be given, such as the reference to an image that the export
// does not contain.
func otherPart(source value) value {
	return object{{"type", quoted("attachment")}}.with("source", source).json()
}

// partsMessage returns a message with parts. A single text is its content, as OpenAI has it.
func partsMessage(id, role string, parts []value) (m object) {
	if id != "" {
		m = m.with("id", quoted(id))
	}
	m = m.with("role", quoted(role))
	if first := parts[0].object(); len(parts) == 1 && first.get("type").text() == "text" {
		return m.with("content", first.get("text"))
	}
	return m.with("parts", array(parts))
}
