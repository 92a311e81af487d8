package gateway

import (
	"bytes"
	"hash/crc32"
	"slices"

	"github.com/fastpaca/context-store/internal/breakpoints"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	catalog "github.com/fastpaca/context-store/internal/models"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/window"
)

// markFields has the cache breakpoints that each format passes on. Proxies serve Claude through Chat
// Completions.
var markFields = map[string][]breakpoints.Field{
	"anthropic": {breakpoints.Claude},
	"openai":    {breakpoints.Claude, breakpoints.OpenAI},
	"responses": {breakpoints.OpenAI},
}

// describeCaching tells the leader what it needs to choose the breakpoints of a turn.
func (r *request) describeCaching(want *turn.Request) {
	hasOwn := breakpoints.Claude.IsIn(r.body) || breakpoints.OpenAI.IsIn(r.body)
	// In that mode, the client decides what is written, also by sending no breakpoint.
	isExplicit := r.fields.Object("prompt_cache_options").Text("mode") == "explicit"
	switch {
	case hasOwn && (r.fields.Object("cache_control").Text("ttl") == "1h" || cachesForAnHour(r.messages)):
		want.OwnMarks = window.HourMarks
	case hasOwn, isExplicit, r.mode == turn.Record, want.Format == strictChat:
		want.OwnMarks = window.ShortMarks
	default:
		want.OwnMarks = window.NoMarks
	}
	hasPrompt := len(want.Instructions)+len(want.Overhead) > 0
	if hasPrompt && want.OwnMarks == window.NoMarks && r.cacheKind().IsClaudes() {
		want.PromptSum = crc32.ChecksumIEEE(want.Overhead)
		for _, m := range want.Instructions {
			want.PromptSum = crc32.Update(want.PromptSum, crc32.IEEETable, m)
		}
	}
}

func (r *request) cacheKind() catalog.Cache { return catalog.Lookup(r.model.name).Cache }

// hasAutomaticMarks reports whether the call has the breakpoints that the leader has placed.
func (t *pendingTurn) hasAutomaticMarks() bool {
	return t.want.Format == "anthropic" && t.want.Cache && t.Reads != turn.WholeRequest && t.rung.Marks == breakpoints.All
}

// placeMarks gives the list of a call its breakpoints, and returns its fields with those of "system".
func (x *exchange) placeMarks(fields jsonscan.Fields, list *messageList) jsonscan.Fields {
	r, t := x.request, x.turn
	isDefault := t.Marked && t.rung.Marks == breakpoints.All
	if isDefault && t.Reads == turn.WholeRequest {
		return x.addMarks(fields, list)
	}
	// The leader has placed them, except for those that OpenAI needs with recall.
	isPlaced := isDefault && (r.cacheKind().IsClaudes() || r.cacheKind() == catalog.CacheOpenAIBreakpoints && !r.marksRecall)
	staysAsSent := t.Reads == turn.WholeRequest && t.rung.Marks != breakpoints.Newest
	if isPlaced || staysAsSent || t.hasAutomaticMarks() {
		return fields
	}
	for _, field := range markFields[t.want.Format] {
		marks, system := x.describeMarks(field), fields.Get("system")
		adds := marks.Recall && marks.Automatic != nil
		if !adds && !field.MayBeIn(r.body) && !field.MayBeIn(t.Fields) {
			continue
		}
		if t.Marked && t.rung.Marks > breakpoints.All && marks.Protocol != message.Anthropic { // the leader's were rejected
			marks.Remove(list.split())
			continue
		}
		marks.Tools = toolMarks(fields.Get("tools"), field)
		if marks.Protocol != message.Anthropic || system == nil {
			marks.Place(list.split())
			continue
		}
		marks.Messages = slices.Concat(t.want.Instructions, r.messages)
		fields = withSystemAmong(fields, list, marks.Place)
	}
	return fields
}

// addMarks is placeMarks for a request without breakpoints that goes as it was sent.
func (x *exchange) addMarks(fields jsonscan.Fields, list *messageList) jsonscan.Fields {
	r, kind := x.request, x.request.cacheKind()
	marks := breakpoints.Request{Field: breakpoints.Claude, Protocol: r.shape()}
	if kind == catalog.CacheOpenAIBreakpoints {
		marks.Field = breakpoints.OpenAI
	}
	isKnown := kind.IsClaudes() || kind == catalog.CacheOpenAIBreakpoints
	// The input of Responses may be a string.
	if !isKnown || !slices.Contains(markFields[x.turn.want.Format], marks.Field) || !bytes.HasPrefix(list.json, []byte("[")) {
		return fields
	}
	add := func(messages [][]byte) { marks.Add(messages, x.turn.Entry) }
	if marks.Protocol != message.Anthropic || fields.Get("system") == nil {
		add(list.split())
		return fields
	}
	return withSystemAmong(fields, list, add)
}

// withSystemAmong lets change replace the messages of a list, with the field "system" as the first of them.
func withSystemAmong(fields jsonscan.Fields, list *messageList, change func(messages [][]byte)) jsonscan.Fields {
	messages := slices.Concat([][]byte{systemMessage(fields.Get("system"))}, list.split())
	change(messages)
	copy(list.split(), messages[1:])
	return fields.With("system", jsonscan.Lookup(messages[0], "content"))
}

// describeMarks returns what decides the breakpoints of one provider, without the tools.
func (x *exchange) describeMarks(field breakpoints.Field) breakpoints.Request {
	r, t := x.request, x.turn
	marks := breakpoints.Request{Field: field, Protocol: r.shape(), Messages: r.messages, Keep: t.rung.Marks}
	marks.Recall = r.marksRecall && !t.Reads.IsRequest()
	if field == breakpoints.Claude {
		marks.Automatic = r.fields.Get("cache_control")
		return marks
	}
	if r.fields.Object("prompt_cache_options").Text("mode") != "explicit" {
		marks.Automatic = explicitMark
	}
	switch r.cacheKind() {
	case catalog.CacheOpenAIBreakpoints:
	case catalog.CachePrefix: // it rejects the marks that were stored for a newer model
		marks.Keep = max(marks.Keep, breakpoints.Sent)
		marks.Recall = false
	default:
		marks.Recall = false
	}
	return marks
}

var explicitMark = []byte(breakpoints.Explicit)

// toolMarks returns the values of the breakpoints in a list of tools.
func toolMarks(tools []byte, field breakpoints.Field) (values [][]byte) {
	if !field.MayBeIn(tools) {
		return nil
	}
	for _, text := range jsonscan.List(tools) {
		tool := jsonscan.ParseFields(text)
		if tool.Get(string(field)) == nil { // LiteLLM also looks there
			tool = tool.Object("function")
		}
		if value := tool.Get(string(field)); value != nil {
			values = append(values, value)
		}
	}
	return values
}
