package message

import (
	"bytes"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// The ai-sdk has two formats. ModelMessage is for models: a call is a part "tool-call", its result
// a part "tool-result" in a message with the role "tool". UIMessage is for the chat on the screen:
// one part holds a call and its result, and its type has the tool's name: "tool-search_results" is
// no result.
const (
	AISDK      Shape = "ai-sdk"
	AISDKModel Shape = "ai-sdk-model"
)

func toolCallIDs() []string { return []string{"toolCallId"} }

var _ = register(provider{
	formats: []*format{{
		shape: AISDKModel, decode: decodeAISDKModel,

		// The provider is not known, so these are Claude's.

	}, {
		shape: AISDK, decode: decodeAISDK,
	}},
	types: []rule{
		{name: "tool-call", kind: KindCall, shape: AISDKModel, ids: toolCallIDs()},
		{name: "tool-result", kind: KindResult, shape: AISDKModel, ids: toolCallIDs()},
		{name: "tool-call", kind: KindCallResult, shape: AISDK, ids: toolCallIDs(), with: "state"},
		{name: "tool-result", kind: KindCallResult, shape: AISDK, ids: toolCallIDs(), with: "state"},
		{name: "tool-error", kind: KindResult, shape: AISDKModel, ids: toolCallIDs()},
		// An approval is no result: that follows in a later message.
		{name: "tool-approval-request", kind: KindOther, shape: AISDKModel},
		{name: "tool-approval-response", kind: KindOther, shape: AISDKModel},
		{name: "reasoning", kind: KindReasoning, shape: AISDKModel, list: "content"},
		{name: "reasoning", kind: KindReasoning, shape: AISDK, list: "parts"},
		{name: "image", kind: KindMedia, shape: AISDKModel, with: "image"},
		{name: "file", kind: KindMedia, shape: AISDKModel, with: "data"},
		{name: "file", kind: KindMedia, shape: AISDK, with: "url"},

		{name: "dynamic-tool", kind: KindCallResult, shape: AISDK, ids: toolCallIDs()},
		{name: "step-start", kind: KindMarker, shape: AISDK},
		{name: "source-url", kind: KindOther, shape: AISDK},
		{name: "source-document", kind: KindOther, shape: AISDK},
	},
	open: pattern{shape: AISDK, ids: toolCallIDs(), match: func(typ []byte) (Kind, bool) {
		if bytes.HasPrefix(typ, []byte("tool-")) {
			return KindCallResult, true
		}
		return KindOther, bytes.HasPrefix(typ, []byte("data-"))
	}},
	whole: func(m *Message) {
		for i := range m.Parts {
			if p := &m.Parts[i]; p.Kind == KindCallResult && p.Shape == AISDK {
				state := Lookup(m.b, p.Raw, "state")
				p.Open = m.isString(state) && !jsonscan.HasPrefix(state.Of(m.b), "output-")
				// Version 4 nests the call.
				if call := m.toolInvocation(p); !m.Legacy && !call.None() {
					m.tie(p, Lookup(m.b, call, "toolCallId"))
				}
			}
		}
		if !m.Legacy {
			m.addAISDK4()
		}
	},
})

func decodeAISDKModel(m *Message, p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	piece := Piece{Kind: p.Kind, ID: p.IDRaw.Of(m.b), Name: text(raw, "toolName")}
	switch p.Kind {
	case KindCall:
		piece.Value = member(raw, "input", "args")
		if isTrue(raw, "providerExecuted") {
			return []Piece{piece} // to others it is a tool of the application's
		}
	case KindResult:
		output := member(raw, "output")
		kind, value := plain(text(output, "type")), member(output, "value", "reason")
		if kind == "" {
			value = member(raw, "result", "error", "output") // of older versions, or a tool's own
		}
		piece.Failed = strings.HasPrefix(kind, "error") || kind == "execution-denied" || plain(text(raw, "type")) == "tool-error"
		piece.Output = outputOf(value, aisdkOutput)
		if kind == "json" || kind == "error-json" {
			if value == nil {
				value = []byte("null")
			}
			piece.Output = []Piece{{Kind: KindOther, Value: value}}
		}
	case KindReasoning:
		piece.Text = said(raw, "text")
	case KindMedia:
		f := aisdkFile(raw)
		if f == nil {
			return nil
		}
		piece.Media = *f
	default:
		return nil
	}
	piece.setMeta(member(raw, "providerOptions"))
	return []Piece{piece}
}

// aisdkOutput reads an element of an output of the type "content".
func aisdkOutput(v []byte) (Piece, bool) {
	if f := aisdkFile(v); f != nil {
		return Piece{Kind: KindMedia, Media: *f}, true
	}
	return textPart(v)
}

// aisdkFile reads a part with a file, which is base64 or a URL.
func aisdkFile(v []byte) *File {
	data, kind := member(v, "image", "data", "url"), text(v, "mediaType", "mimeType")
	if len(data) > 0 && data[0] == '{' {
		data = member(data, "data", "url")
	}
	if len(data) < 3 || data[0] != '"' {
		return nil
	}
	if kind == nil && strings.HasPrefix(plain(text(v, "type")), "image") {
		kind = quoted("image/*")
	}
	for _, scheme := range [...]string{"data:", "http:", "https:", "gs:", "s3:"} {
		if jsonscan.HasPrefix(data, scheme) {
			f := fileOf(data, kind, text(v, "filename"))
			return &f
		}
	}
	if head, _, _ := bytes.Cut(data[1:len(data)-1], []byte(`\`)); !isBase64(head) {
		return nil
	}
	return &File{Type: kind, Name: text(v, "filename"), Data: data}
}

func decodeAISDK(m *Message, p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	piece := Piece{Kind: p.Kind}
	switch p.Kind {
	case KindCallResult:
		if old := m.toolInvocation(p); !old.None() {
			raw = m.fromToolInvocation(old)
		}
		return decodeAISDKTool(raw, p.IDRaw.Of(m.b))
	case KindReasoning:
		piece.Text = said(raw, "text")
	case KindMedia:
		f := fileOf(text(raw, "url"), text(raw, "mediaType", "contentType"), text(raw, "filename", "name"))
		if len(f.address()) == 0 {
			return nil
		}
		piece.Media = f
	case KindMarker:
	default:
		return nil
	}
	piece.setMeta(member(raw, "providerMetadata"))
	return []Piece{piece}
}

// decodeAISDKTool returns a call, and its result if there is one by now.
func decodeAISDKTool(raw, id []byte) []Piece {
	name := text(raw, "toolName")
	if name == nil {
		name = quoted(strings.TrimPrefix(plain(text(raw, "type")), "tool-"))
	}
	call := Piece{Kind: KindCall, ID: id, Name: name, Value: member(raw, "input", "rawInput")}
	if !isTrue(raw, "providerExecuted") { // else it is a tool of the application's to others
		call.setMeta(member(raw, "callProviderMetadata"))
	}
	result := Piece{Kind: KindResult, ID: id}
	switch plain(text(raw, "state")) {
	case "output-available":
		if output := member(raw, "output"); len(output) > 0 && output[0] != '"' {
			result.Output = []Piece{{Kind: KindOther, Value: output}}
		} else {
			result.Output = outputOf(output, textPart)
		}
	case "output-error":
		result.Failed, result.Output = true, outputOf(text(raw, "errorText"), textPart)
	case "output-denied":
		result.Failed, result.Output = true, outputOf(text(member(raw, "approval"), "reason"), textPart)
	case "input-streaming":
		return nil // the answer was stopped before the call was complete
	default:
		call.approval = member(raw, "approval")
		return []Piece{call}
	}
	return []Piece{call, result}
}
