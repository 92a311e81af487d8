package gateway

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store/turn"
)

// A reply is stored with all its fields, and goes back with them. Some providers reject a part of
// their own output as input, or that of another account. Such a provider gets only what the three
// protocols define for text and tool calls, so nothing here names a provider's own fields.

// standardFields has the fields of each type of part or item, beside "type".
var standardFields = map[string][]string{
	"text":             {"text", "cache_control", "prompt_cache_breakpoint"},
	"output_text":      {"text"},
	"refusal":          {"refusal"},
	"tool_use":         {"id", "name", "input", "cache_control"},
	"function_call":    {"call_id", "name", "namespace", "arguments"},
	"custom_tool_call": {"call_id", "name", "namespace", "input"},
}

// labelFields identify a part, and say nothing to the model.
var labelFields = []string{"id", "index", "status"}

// reasoningFields is standardFields for the types that only a running loop keeps.
var reasoningFields = map[string][]string{
	"thinking": {"thinking", "signature"}, "redacted_thinking": {"data"}, "reasoning": {"summary", "content", "encrypted_content"},
	"summary_text": {"text"}, "reasoning_text": {"text"},
}

var (
	// neededType matches the parts and items that later calls depend on: compactions, changes of tools
	// or settings, and approvals with their calls.
	neededType = regexp.MustCompile(`^(compaction|tool_|additional_tools|configuration_update|mcp_|item_reference)`)
	// reasoningName matches the fields in which servers of Chat Completions return reasoning, and
	// nestedSignature one that has it further down.
	reasoningName   = regexp.MustCompile(`reasoning|thinking|thought|signature`)
	nestedSignature = regexp.MustCompile(`[sS]ignature"\s*:`)
)

// stripper removes the extras of replies.
type stripper struct {
	inLoop  bool // the message at hand belongs to the running tool loop, and keeps its reasoning
	removed extras
}

// extras counts fields, parts and items.
type extras struct {
	all int
	// withContent are those that the model would have read: no empty field, id or status.
	withContent int
}

// withoutExtras returns the messages of a request in less detail, and how much it has removed.
func withoutExtras(messages [][]byte, d ladder.Detail) (kept [][]byte, removed extras) {
	s := stripper{inLoop: d != ladder.Plain}
	var m message.Message
	for _, text := range slices.Backward(messages) {
		fields := jsonscan.ParseFields(text)
		switch {
		case m.Read(text) != nil, m.Role != message.RoleAssistant && m.Has(message.KindResult):
		case fields.Text("role") == "assistant":
			text = s.reply(fields)
		case fields.Get("role") == nil:
			text = s.part(fields, maxPartDepth)
		case m.Begins:
			s.inLoop = false
		}
		if text != nil {
			kept = append(kept, text)
		}
	}
	slices.Reverse(kept)
	return kept, s.removed
}

// reply strips a message of the model. It returns nil if nothing is left.
func (s *stripper) reply(m jsonscan.Fields) []byte {
	kept := s.only(m, "role", "content", "tool_calls", "function_call")
	kept = s.parts(kept, "content", maxPartDepth)
	kept = s.call(kept)
	calls := jsonscan.List(kept.Get("tool_calls"))
	for i, call := range calls {
		calls[i] = s.call(s.only(jsonscan.ParseFields(call), "id", "function", "custom")).Encode()
	}
	if len(calls) > 0 {
		return kept.With("tool_calls", jsonscan.AppendList(nil, calls)).Encode()
	}
	if !jsonscan.IsEmpty(kept.Get("content")) || kept.Get("function_call") != nil {
		return kept.Encode()
	}
	// The words of a spoken reply or a refusal are beside the content.
	if text := cmp.Or(m.Object("audio").Text("transcript"), m.Text("refusal")); text != "" {
		return kept.With("content", quote(text)).Encode()
	}
	return nil
}

// call strips the objects in which Chat Completions describes a call.
func (s *stripper) call(holder jsonscan.Fields) jsonscan.Fields {
	for _, name := range []string{"function", "custom", "function_call"} {
		if call := holder.Object(name); call != nil {
			holder = holder.With(name, s.only(call, "name", "arguments", "input").Encode())
		}
	}
	return holder
}

// parts strips the parts in a field, if that is a list.
func (s *stripper) parts(holder jsonscan.Fields, name string, depth int) jsonscan.Fields {
	parts := jsonscan.List(holder.Get(name))
	if len(parts) == 0 || depth == 0 {
		return holder
	}
	var kept [][]byte
	for _, text := range parts {
		if text[0] == '{' {
			text = s.part(jsonscan.ParseFields(text), depth-1)
		}
		if text != nil {
			kept = append(kept, text)
		}
	}
	return holder.With(name, jsonscan.AppendList(nil, kept))
}

// part strips a part of a reply, or an item without a role. It returns nil for one that is an extra itself.
func (s *stripper) part(p jsonscan.Fields, depth int) []byte {
	kind := p.Text("type")
	isReasoning := reasoningFields[kind] != nil
	// The call of a tool search has the type of any tool that runs at the provider.
	isNeeded := neededType.MatchString(kind) || strings.HasPrefix(p.Text("name"), "tool_search")
	// Another kind of call has a result, and another kind of message has the client's words.
	isDialogue := p.Get("call_id") != nil || strings.HasSuffix(kind, "message")
	switch {
	case standardFields[kind] != nil:
		return s.only(p, standardFields[kind]...).Encode()
	case isReasoning && s.inLoop:
		p = s.only(p, reasoningFields[kind]...)
		p = s.parts(p, "summary", depth)
		return s.parts(p, "content", depth).Encode()
	case s.inLoop, isNeeded, isDialogue:
		return p.Encode()
	}
	s.removed.all++
	s.removed.withContent++
	return nil
}

// only returns the type and the named fields of an object. In a running loop it also keeps reasoning,
// and the fields that tie a call to its reasoning or its caller.
func (s *stripper) only(object jsonscan.Fields, names ...string) (kept jsonscan.Fields) {
	for _, f := range object {
		isStandard := f.Name == "type" || slices.Contains(names, f.Name)
		// Some servers write null for each field that they do not use, and others reject that.
		isUnused := f.Name != "content" && string(f.Value) == "null"
		if isStandard && !isUnused || s.inLoop && continuesLoop(f) {
			kept = append(kept, f)
			continue
		}
		s.removed.all++
		if !jsonscan.IsEmpty(f.Value) && !slices.Contains(labelFields, f.Name) {
			s.removed.withContent++
		}
	}
	return kept
}

func continuesLoop(f jsonscan.Field) bool {
	return f.Name == "id" || f.Name == "caller" || reasoningName.MatchString(f.Name) || nestedSignature.Match(f.Value)
}

// inLessDetail returns the fields of a call with the replies in the detail of the turn, and the number
// of the extras with content that it lacks.
func (x *exchange) inLessDetail(fields jsonscan.Fields) (_ jsonscan.Fields, leftOut int) {
	r := x.request
	if x.turn.rung.Detail == ladder.AsStored {
		return fields, 0
	}
	x.turn.want.FreeCopies()
	window := jsonscan.List(fields.Get(r.list))
	stripped, removed := withoutExtras(window, x.turn.rung.Detail)
	if removed.all == 0 {
		return fields, 0
	}
	leftOut = removed.withContent
	if x.turn.rung.Detail == ladder.AsResent && x.resendsWindow(window, fields.Encode()) {
		// A client that resends every extra would fail in the same way.
		if _, resent := withoutExtras(r.messages, ladder.AsResent); resent.all < removed.all {
			leftOut = max(leftOut-resent.withContent, 0)
			stripped = r.messages
			if system := r.fields.Get("system"); system != nil { // with the client's cache breakpoints
				fields = fields.With("system", system)
			}
		}
	}
	return fields.With(r.list, jsonscan.AppendList(nil, stripped)), leftOut
}

// resendsWindow reports whether the request says the same as the window in a body. Otherwise it would
// lose what only the store has, such as older turns, a stored prompt or an edit.
func (x *exchange) resendsWindow(window [][]byte, body []byte) bool {
	t, r := x.turn, x.request
	if t.Reads.IsRequest() || t.HasPurged() || t.want.Owner == turn.OwnerStore {
		return false
	}
	// System messages have no fingerprint that chains, so the size of all text counts too.
	digest := func(messages [][]byte, body []byte) (d [2]uint64) {
		for _, m := range messages {
			d[0] = turn.Fingerprint(m).Chain(d[0])
		}
		d[1] = measureTexts(appendTexts(nil, bytes.TrimSpace(body), maxTextDepth), 0, x.Count).Bytes
		return d
	}
	return digest(window, body) == digest(r.messages, r.body)
}
