package message

import (
	"hash/fnv"
	"slices"
)

// strictChat is Chat Completions for Mistral, and for models whose chat template checks the roles:
// one system message comes first, user and assistant alternate, and the model speaks after results.
// Each call has a message of its own, since Llama's template rejects parallel ones. Messages
// have only the standard fields, and text is a string.
var strictChat = &format{
	shape: Chat, name: "openai-strict", write: writeChat, part: chatPiece, answers: RoleTool,
	alternates: true, userFirst: true, unique: true, inlineSystem: true, serial: true,
	fits:      func(*Message) bool { return false },
	separates: func(*turn) bool { return true },
	system: func(texts []*Piece) []byte {
		return jsonObject("role", "system", "content", paragraphs((&turn{pieces: texts}).texts()))
	},
	rejects: func(key, _ []byte) bool {
		return isLibraryField(key) || isMember(key, "cache_control", "prompt_cache_breakpoint")
	},
	// The limits on images are Mistral's.
	limits: limits{bytes: openAILimits.bytes, images: 8, imageBytes: 20 << 20 / 3 * 4, imageSide: 10_000},
	id: func(id string) bool {
		return len(id) == strictIDLen && !slices.ContainsFunc([]byte(id), func(c byte) bool { return digit(c) >= alphanumerics })
	},
	newID: func(text string) string {
		h := fnv.New64a()
		h.Write([]byte(text))
		var id [strictIDLen]byte
		for i, n := 0, h.Sum64(); i < len(id); i, n = i+1, n/alphanumerics {
			id[i] = base64Digits[n%alphanumerics]
		}
		return string(id[:])
	},
}

// Mistral's call ids have nine letters and digits.
const strictIDLen, alphanumerics = 9, 62

func writeChat(w *writer, t *turn) {
	switch t.role {
	case RoleSystem:
		content := paragraphs(t.texts())
		if parts, rich := chatContent(t); rich && t.joined {
			content = jsonArray(parts)
		}
		w.message(jsonObject("role", t.systemRole(), "content", content))
	case RoleUser:
		writeChatUser(w, t)
	case RoleTool:
		for _, p := range t.pieces {
			if p.from != nil && p.from.fits && p.sameID() {
				w.message(p.from.json)
			} else if p.Kind == KindResult {
				w.message(jsonObject("role", "tool", "tool_call_id", p.call.id, "content", p.outputText()))
			}
		}
	case RoleAssistant:
		writeChatAssistant(w, t)
	}
}

// chatContent returns the parts of a turn's content, and whether any of them is more than text.
func chatContent(t *turn) (parts [][]byte, rich bool) {
	for _, p := range t.pieces {
		if marked := t.markedText(p, Chat); marked != nil {
			parts, rich = append(parts, marked), true
		} else if p.Kind == KindText && !p.blank() {
			parts = append(parts, jsonObject("type", "text", "text", p.Text))
		} else if part := chatPiece(p); hasType(part, "text") || p.Kind != KindText && text(part, "type") != nil {
			parts, rich = append(parts, part), true
		}
	}
	return parts, rich
}

// chatPiece returns the JSON of a piece that is no text, call or result, nil if there is none.
func chatPiece(p *Piece) []byte {
	switch raw := p.raw(Chat); {
	case p.Kind == KindText, p.Kind == KindCall, p.Kind == KindResult:
	// A part, or a field beside the content.
	case len(raw) > 0 && (text(raw, "type") != nil || p.from.native):
		return raw
	case p.Kind == KindMedia:
		return chatPart(&p.Media)
	}
	return nil
}

// withExtras adds to a rebuilt message the other fields of the stored ones that it was made of.
// DeepSeek, for one, rejects calls without their "reasoning_content".
func (w *writer) withExtras(message []byte, t *turn) []byte {
	var last *stored
	var extras [][]byte
	for _, p := range t.pieces {
		if p.from == nil || p.from == last || p.from.role != t.role {
			continue
		}
		last = p.from
		extras = append(extras, last.extras)
		if last.native {
			extras = append(extras, omit(last.json, "content", "tool_calls", "function_call", "refusal", "audio"))
		}
	}
	whole := merged(message, extras...)
	if t.namesInText {
		return omit(whole, "name")
	}
	if w.gateway && t.role == RoleAssistant {
		return withAllReasoning(whole, append(extras, message))
	}
	return whole
}

func writeChatAssistant(w *writer, t *turn) {
	var calls [][]byte
	for _, p := range t.pieces {
		if p.Kind == KindCall {
			calls = append(calls, chatCall(p))
		}
	}
	content := []byte("null")
	if parts, rich := chatContent(t); rich {
		content = jsonArray(parts)
	} else if len(parts) > 0 {
		content = paragraphs(t.texts())
	} else if len(calls) == 0 {
		return
	}
	var list []byte
	if len(calls) > 0 {
		list = jsonArray(calls)
	}
	reply := jsonObject("role", "assistant", "content", content, "reasoning_content", t.reasoningContent(), "tool_calls", list)
	w.message(w.withExtras(reply, t))
}

// chatCall returns an element of "tool_calls".
func chatCall(p *Piece) []byte {
	raw := p.raw(Chat)
	if member(raw, "id") != nil && p.from.native && isChatCall(raw) {
		return raw
	}
	call := jsonObject("id", p.id, "type", "function", "function", jsonObject("name", p.toolName(), "arguments", p.arguments()))
	if p.from.native && member(p.Raw, "function") != nil {
		return merged(call, p.Raw)
	}
	return call
}

func writeChatUser(w *writer, t *turn) {
	parts, rich := chatContent(t)
	texts := t.texts()
	if note := t.note(); len(parts) == 0 && note != nil {
		texts = [][]byte{note.Text}
	}
	switch {
	case rich, len(texts) > 1 && !w.strings && !t.joined:
		w.message(w.withExtras(jsonObject("role", "user", "content", jsonArray(parts)), t))
	case len(texts) > 0:
		w.message(w.withExtras(jsonObject("role", "user", "content", paragraphs(texts)), t))
	}
}

// chatPart returns the part for a file, nil if Chat Completions has none for it.
func chatPart(f *File) []byte {
	switch kind := f.kind(); {
	case len(f.ID) > 0 && !f.picture(): // an image needs an address here
		return jsonObject("type", "file", "file", jsonObject("file_id", f.ID))
	case f.commonPicture() && len(f.address()) > 0:
		return jsonObject("type", "image_url", "image_url", jsonObject("url", f.address(), "detail", f.detailOr(nil)))
	case len(f.Data) == 0:
		return nil
	case f.isText():
		if content := f.content(); content != "" {
			return jsonObject("type", "text", "text", content)
		}
	case kind == "audio/wav", kind == "audio/x-wav":
		return jsonObject("type", "input_audio", "input_audio", jsonObject("data", f.Data, "format", "wav"))
	case kind == "audio/mpeg", kind == "audio/mp3":
		return jsonObject("type", "input_audio", "input_audio", jsonObject("data", f.Data, "format", "mp3"))
	case kind == "application/pdf":
		return jsonObject("type", "file", "file", jsonObject("filename", f.name(), "file_data", f.address()))
	}
	return nil
}
