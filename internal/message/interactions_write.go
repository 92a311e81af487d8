package message

import (
	"slices"
	"strings"
)

var interactionsFormat = format{
	shape: Interactions, decode: decodeInteractions, write: writeInteractions, part: interactionsPart,
	answers: RoleTool, userFirst: true, unique: true, draws: true, google: true,
	// The steps of a reply become one turn, so that the writer sees whether a call has its thought.
	alternates: true,
	fits: func(m *Message) bool {
		needsWriter := func(p Part) bool {
			return p.Kind == KindCall || p.Kind == KindCallResult || p.Empty || p.Raw == m.Content
		}
		return m.Shape == Interactions && !slices.ContainsFunc(m.Parts, needsWriter)
	},
	native: func(m *Message) bool { return m.Shape == Interactions },
	keeps:  keepsInteractions,
	rejects: func(key, value []byte) bool {
		return value[0] == 'n' || isLibraryField(key) || isMember(key, "cache_control")
	},
	limits: limits{bytes: 20_000_000, images: 3000},
	system: func(texts []*Piece) []byte {
		return paragraphs(each(texts, func(p *Piece) []byte { return p.Text }))
	},
	id: func(id string) bool { return isID(id, 64) },
}

// keepsInteractions reports whether a field of a step is sent. Only calls have an id of the API's.
func keepsInteractions(m *Message, key, value []byte) bool {
	if isMember(key, "id") {
		return strings.HasSuffix(plain(m.typ.Of(m.b)), "_call")
	}
	return value[0] != 'n' && !isBookkeeping(key) && !isMember(key, "status")
}

func writeInteractions(w *writer, t *turn) {
	pieces := t.pieces
	if slices.ContainsFunc(pieces, func(p *Piece) bool { return p.Shape != Interactions }) {
		pieces = t.callsLast()
	}
	pieces = withoutUnpaired(pieces)
	signed := false // the reply has a thought
	for len(pieces) > 0 {
		if n := contentRun(pieces); n > 0 {
			writeStepContent(w, &turn{role: t.role, pieces: pieces[:n]})
			pieces = pieces[n:]
			continue
		}
		p := pieces[0]
		pieces = pieces[1:]
		step := interactionsPart(p)
		if step == nil {
			continue
		}
		// Gemini 3 rejects a call that no signed thought precedes, such as one of another model.
		if p.Kind == KindCall && !signed && text(step, "signature") == nil {
			w.message(jsonObject("type", "thought", "signature", unsigned))
		}
		signed = signed || p.Kind == KindReasoning || p.Kind == KindCall
		w.message(step)
	}
}

// withoutUnpaired returns the pieces without calls that ran at Google and lack their result, and
// the reverse. Each is a message, so a purge or a delete may have removed only one.
func withoutUnpaired(pieces []*Piece) []*Piece {
	isGoogleTool := func(p *Piece) bool { return p.Kind == KindOther && hasType(p.Raw, googleToolSteps...) }
	if !slices.ContainsFunc(pieces, isGoogleTool) {
		return pieces
	}
	calls, results := map[string]bool{}, map[string]bool{}
	for _, p := range pieces {
		if !isGoogleTool(p) {
			continue
		}
		if id := text(p.Raw, "call_id"); id != nil {
			results[plain(id)] = true
		} else {
			calls[plain(text(p.Raw, "id"))] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(pieces), func(p *Piece) bool {
		id := plain(text(p.Raw, "call_id", "id"))
		return isGoogleTool(p) && !(calls[id] && results[id])
	})
}

// contentRun returns how many of the first pieces belong in one "user_input" or "model_output".
func contentRun(pieces []*Piece) int {
	for n, p := range pieces {
		isContent := p.Kind == KindText || p.Kind == KindMedia || p.Kind == KindOther && !hasType(p.Raw, googleToolSteps...)
		// The files of results have no message of their own, and share one step.
		otherMessage := p.from != pieces[0].from && (p.from == nil || p.from.json != nil)
		if !isContent || otherMessage {
			return n
		}
	}
	return len(pieces)
}

// writeStepContent writes texts and files as one step.
func writeStepContent(w *writer, t *turn) {
	if t.asStored() {
		w.message(t.pieces[0].from.json)
		return
	}
	content := each(t.pieces, func(p *Piece) []byte {
		if p.Kind == KindText && p.blank() {
			return nil
		}
		return interactionsPart(p)
	})
	if note := t.note(); len(content) == 0 && note != nil && t.role == RoleUser {
		content = append(content, interactionsPart(note))
	}
	typ := "user_input"
	if t.role == RoleAssistant {
		typ = "model_output"
	}
	if len(content) > 0 {
		w.message(jsonObject("type", typ, "content", jsonArray(content)))
	}
}

// interactionsPart returns the step or the part of a step for a piece, nil if there is none.
func interactionsPart(p *Piece) []byte {
	if raw := p.raw(Interactions); len(raw) > 0 && raw[0] == '{' {
		return raw
	}
	signature := text(member(p.Meta, "google"), "signature")
	switch p.Kind {
	case KindText:
		return jsonObject("type", "text", "text", p.Text)
	case KindCall:
		return jsonObject("type", "function_call", "id", p.id, "name", p.toolName(), "arguments", p.object(), "signature", signature)
	case KindResult:
		return p.interactionsResult()
	case KindReasoning:
		if signature == nil {
			return nil
		}
		var summary []byte
		if len(p.Text) > len(`""`) {
			summary = jsonArray([][]byte{jsonObject("type", "text", "text", p.Text)})
		}
		return jsonObject("type", "thought", "signature", signature, "summary", summary)
	case KindMedia:
		return interactionsMedia(&p.Media)
	}
	return nil
}

func (p *Piece) interactionsResult() []byte {
	var failed []byte
	if p.Failed {
		failed = []byte("true")
	}
	return jsonObject("type", "function_result", "call_id", p.call.id, "name", p.toolName(), "result", p.outputText(), "is_error", failed)
}

// interactionsMedia returns the part for a file, nil if the API has none for it.
func interactionsMedia(f *File) []byte {
	kind := f.kind()
	typ, _, _ := strings.Cut(kind, "/")
	if typ != "image" && typ != "audio" && typ != "video" {
		typ = "document"
	}
	var mimeType []byte
	if kind != "" && !strings.HasSuffix(kind, "/*") {
		mimeType = quoted(kind)
	}
	switch {
	case len(f.Data) > 0 && mimeType != nil:
		return jsonObject("type", typ, "mime_type", mimeType, "data", f.Data)
	case len(f.URL) > 0:
		return jsonObject("type", typ, "mime_type", mimeType, "uri", f.URL)
	}
	return nil
}
