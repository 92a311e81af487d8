package message

import "bytes"

// The OpenAI Agents SDK for JavaScript keeps the items of Responses under other names: "callId" for
// "call_id", "function_call_result" for "function_call_output", and fields that it does not know in
// "providerData". The SDK for Python keeps them unchanged.

// readAgentsItem corrects the kind and the id of an item of the Agents SDK.
func (m *Message) readAgentsItem(item *Part, typ Span) {
	r := &m.reader
	switch {
	case r.tie(item, r.find(r.top, "callId")):
		if bytes.HasSuffix(r.textOf(typ), []byte("_call_result")) {
			item.Kind = KindResult
		}
	case r.is(typ, "hosted_tool_call"):
		item.Kind = KindCallResult
	case r.is(typ, "reasoning"):
		item.Kind, item.Shape = KindReasoning, Responses
	}
}

// agentsOutput converts the output of a tool.
func agentsOutput(v []byte) []byte {
	switch {
	case len(v) == 0:
		return []byte(`""`)
	case v[0] == '"':
		return v
	case v[0] == '[':
		return agentsParts(elements(v))
	case hasType(v, "text"):
		return said(v, "text")
	case hasType(v, "computer_screenshot"):
		f := fileOf(text(v, "data"), quoted("image/*"), nil)
		return jsonObject("type", "computer_screenshot", "image_url", f.address())
	case hasType(v, "image", "file"):
		return agentsParts([][]byte{v})
	}
	return quoted(string(v))
}

// agentsParts converts the parts of a message or of a tool's output.
func agentsParts(parts [][]byte) []byte {
	for i, part := range parts {
		parts[i] = agentsPart(part)
	}
	return jsonArray(parts)
}

func agentsPart(part []byte) []byte {
	source := member(part, "image", "file", "data")
	switch {
	case part[0] != '{':
		return part
	case hasType(part, "output_text"):
		return merged(omit(part, "providerData"), []byte(`{"annotations":[]}`))
	case source == nil:
		return omit(part, "providerData")
	}
	typ, kind := "input_file", text(merged(part, source), "mediaType")
	if hasType(part, "image", "input_image") {
		if typ = "input_image"; kind == nil {
			kind = quoted("image/*")
		}
	}
	if id := text(source, "id", "fileId"); id != nil {
		return jsonObject("type", typ, "file_id", id)
	}
	name := text(merged(part, source), "filename")
	if source[0] == '{' {
		source = text(source, "url", "data")
	}
	f := fileOf(source, kind, name)
	if converted := responsesPart(&f); converted != nil {
		return converted
	}
	return omit(part, "providerData")
}
