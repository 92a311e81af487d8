package chatfile

import (
	"cmp"
	"html"
	"regexp"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/message"
)

// LibreChat and Open WebUI keep all steps of a reply in one message, each call with its result. So
// do the AI SDK's messages, which the store converts for every provider.

// withAppParts converts LibreChat's reasoning and calls. It moves a content with those, or with
// unknown parts, to "parts": a provider would get "content" as it is. m is scratch space.
func withAppParts(text value, m *message.Message) value {
	o := text.object()
	at := o.index("content")
	if at < 0 || !o[at].value.is('[') || o.index("parts") >= 0 || m.Read(text) != nil {
		return text
	}
	// Beside another provider's parts, an unknown one may be that provider's newest.
	moves := m.Has(message.KindOther) && (m.Shape == message.Any || m.Shape == message.Chat) && !m.Library
	var parts []value
	for _, part := range o[at].value.list() {
		fields := part.object()
		think, call := fields.get("think"), fields.get("tool_call").object()
		switch {
		case think != nil:
			parts = append(parts, textPart("reasoning", cmp.Or(think.text(), think.object().get("value").text())))
		case call != nil:
			call = merged(call, call.get("function").object()) // of the Assistants API
			parts = append(parts, toolStep(call), value(`{"type":"step-start"}`))
		case !part.isNull():
			parts = append(parts, part)
		}
		moves = moves || think != nil || call != nil
	}
	if !moves {
		return text
	}
	o[at] = field{"parts", array(parts)}
	return o.json()
}

// toolStep returns the part for a call and its result.
func toolStep(call object) value {
	if call.index("name") < 0 {
		return otherPart(call.json()) // a tool that ran at the provider, such as its code interpreter
	}
	state := "output-available"
	if call.get("output").isNull() {
		state = "input-available"
	}
	input := merged(call, object{{"args", call.get("arguments")}}).get("args")
	if input.embedded().is('{') {
		input = input.embedded()
	}
	step := object{{"type", quoted("dynamic-tool")}, {"toolName", call.get("name")}, {"state", quoted(state)}}
	return step.with("toolCallId", call.get("id")).with("input", input).with("output", call.get("output")).json()
}

var (
	// details matches a step in a reply of Open WebUI: its type, attributes and body.
	details   = regexp.MustCompile(`(?ms)^<details type="(reasoning|tool_calls)"([^>]*)>\s*(?:<summary>.*?</summary>)?(.*?)</details>\s*`)
	attribute = regexp.MustCompile(`(\w+)="([^"]*)"`)
	quoteMark = regexp.MustCompile(`(?m)^> ?`)
)

// withDetails rewrites the steps in the text of an Open WebUI reply as LibreChat's parts.
func withDetails(text value) value {
	o := text.object()
	rest := o.get("content").text()
	if o.get("role").text() != "assistant" || !details.MatchString(rest) {
		return text
	}
	var parts []value
	between := details.Split(rest, -1)
	for i, match := range details.FindAllStringSubmatch(rest, -1) {
		parts = append(parts, textPart("text", between[i]), detailsPart(match[1], match[2], match[3]))
	}
	parts = append(parts, textPart("text", between[len(between)-1]))
	parts = slices.DeleteFunc(parts, func(part value) bool { return string(part.object().get("text")) == `""` })
	o[o.index("content")].value = array(parts)
	return o.json()
}

func detailsPart(kind, attributes, body string) value {
	body = html.UnescapeString(strings.TrimSpace(body))
	if kind == "reasoning" {
		return object{{"type", quoted("think")}, {"think", quoted(quoteMark.ReplaceAllString(body, ""))}}.json()
	}
	var call object
	for _, match := range attribute.FindAllStringSubmatch(attributes, -1) {
		call = append(call, field{match[1], quoted(html.UnescapeString(match[2]))})
	}
	// The result is an attribute, or in newer versions the body. Both values are encoded as JSON
	// once more.
	output := quoted(cmp.Or(call.get("result").text(), body))
	if output.embedded().is('"') {
		output = output.embedded()
	}
	if call.get("done").text() == "true" {
		call = call.with("output", output)
	}
	call = call.with("args", call.get("arguments").embedded())
	return object{{"type", quoted("tool_call")}, {"tool_call", call.json()}}.json()
}
