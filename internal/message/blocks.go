package message

import (
	"bytes"
	"cmp"
	"iter"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Block is a part of a message as people read it, in the same form for all providers.
type Block struct {
	// Kind is KindText, KindCall, KindResult, KindReasoning, KindMedia or KindOther.
	Kind Kind
	// ID ties a result to its call. Some providers have none.
	ID string
	// Name is the name of a tool or a file, or the type of a part of KindOther.
	Name string
	// Text is plain text, not a JSON string: what was said or thought, the input of a call, or the
	// output of a result. Of KindOther it is the part's JSON. It is valid until the next block.
	Text []byte
	// Failed marks a result that is an error.
	Failed bool
	// Private marks a part with a type of the application's own, which no model may read.
	Private bool

	file File
}

// URL returns the address of a file, or a data URL for an image that the message contains. It
// returns "" for other files, which no reader displays.
func (b *Block) URL() string {
	if len(b.file.Data) > 0 && !b.file.picture() {
		return ""
	}
	return plain(b.file.address())
}

// Purpose says what the caller of Blocks needs.
type Purpose uint8

const (
	// ForReading decodes every part, as a conversion to another format does.
	ForReading Purpose = iota
	// ForSearch yields only searchable text: no reasoning and no files. A part that is more than
	// text is one block of KindOther with all its values, since search must also find a word in a
	// field that no decoder knows. Without decoding, a scan allocates little.
	ForSearch
)

// Blocks yields the content of the message in order. A part may have several blocks, such as a
// call, its result and the files in that. Empty texts and markers have none. A part that no rule
// knows is not left out, but has KindOther.
func (m *Message) Blocks(purpose Purpose) iter.Seq[Block] {
	return func(yield func(Block) bool) {
		if purpose == ForSearch {
			m.searchBlocks(yield)
		} else {
			m.readingBlocks(yield)
		}
	}
}

// Name returns the name of the person or agent that has written the message, or nil. It is valid until the next
// use of m.
func (m *Message) Name() []byte {
	name := m.find(m.top, "name")
	// In a result or an item, the field names a tool.
	if !m.isString(name) || m.Item || m.Role != RoleUser && m.Role != RoleAssistant || m.Has(KindResult) {
		return nil
	}
	return m.textOf(name)
}

// isPrivate reports whether part i has a type of the application's own, such as "note" or the AI SDK's "data-rating".
func (m *Message) isPrivate(i int) bool {
	p := &m.Parts[i]
	if p.Kind != KindOther || m.list != "parts" {
		return false
	}
	typ := m.TypeOf(i)
	return p.Shape == Any && typ != nil || p.Shape == AISDK && jsonscan.HasPrefix(typ, "data-")
}

// Speaker returns who speaks in the message: "system", "user", "assistant" or "tool".
func (m *Message) Speaker() string {
	// Anthropic, Gemini and Bedrock send results as the user's, and Responses without a role.
	onlyResults := m.Role != RoleAssistant && !m.Begins && m.Has(KindResult)
	switch {
	case m.Role == RoleSystem:
		return "system"
	case m.Role == RoleTool, onlyResults:
		return "tool"
	case m.Role == RoleUser:
		return "user"
	}
	return "assistant"
}

func (m *Message) readingBlocks(yield func(Block) bool) {
	if m.isAgentsItem() {
		// The decoders know these items only by the names that Responses has.
		item := new(Message)
		if item.Read(fromAgents(m.body.Of(m.b))) == nil {
			m = item
		}
	}
	var blocks []Block
	empty := true
	for i := range m.Parts {
		blocks = m.appendBlocks(blocks[:0], i)
		for _, b := range blocks {
			empty = false
			if !yield(b) {
				return
			}
		}
	}
	if !empty {
		return
	}
	// The content may be in a field of the application's own: {"role":"user","note":"Hi"}.
	rest := without(m.body.Of(m.b), func(key, value []byte) bool {
		wasRead := len(m.Parts) > 0 && isMember(key, "content", "parts")
		return wasRead || jsonscan.IsEmpty(value) || isEnvelopeField(key)
	})
	if len(rest) > len("{}") {
		yield(Block{Kind: KindOther, Text: rest})
	}
}

// appendBlocks appends the blocks of part i.
func (m *Message) appendBlocks(dst []Block, i int) []Block {
	p := &m.Parts[i]
	raw := p.Raw.Of(m.b)
	switch {
	case p.Empty, p.Kind == KindMarker:
		return dst
	case m.isPrivate(i) && len(m.decodeLoosely(p)) == 0:
		return append(dst, Block{Kind: KindOther, Name: plain(m.TypeOf(i)), Text: m.partJSON(p), Private: true})
	case p.Kind == KindText && m.Role == RoleTool && !p.Text.None():
		// Ollama's results are plain messages that name no call.
		result := Block{Kind: KindResult, Text: m.textOf(p.Text)}
		if i == 0 {
			result.Name = plain(text(m.body.Of(m.b), "tool_name"))
		}
		return append(dst, result)
	case p.Kind == KindText && !p.Text.None():
		return append(dst, Block{Kind: KindText, Text: m.textOf(p.Text)})
	}
	pieces := m.piecesOf(i)
	if p.Kind == KindReasoning {
		return append(dst, Block{Kind: KindReasoning, Text: thoughts(pieces, raw, p.Text.Of(m.b))})
	}
	if len(pieces) == 0 {
		pieces = m.decodeLoosely(p)
	}
	if len(pieces) == 0 {
		return append(dst, Block{Kind: KindOther, Name: plain(m.TypeOf(i)), Text: m.partJSON(p)})
	}
	for k := range pieces {
		switch piece := &pieces[k]; piece.Kind {
		case KindCall:
			dst = m.appendCall(dst, i, piece, len(pieces) == 1)
		case KindResult:
			dst = m.appendResult(dst, i, piece)
		case KindMedia:
			dst = append(dst, fileBlock(piece.Media))
		default:
			dst = append(dst, Block{Kind: KindText, Text: valueText(piece.Text)})
		}
	}
	return dst
}

// decodeLoosely decodes a part that its provider's decoder leaves out because no other provider can
// use it, such as a search that ran at Anthropic, or a file that is kept at OpenAI.
func (m *Message) decodeLoosely(p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	switch {
	case p.Kind == KindCall, p.Kind == KindResult:
		return decodeOwn(m, p)
	case p.Kind == KindCallResult:
		call := *p
		call.Kind = KindCall
		return decodeOwn(m, &call)
	case p.Kind == KindMedia, hasType(raw, "image", "file", "audio", "video"):
		// LangChain's files have these types, but no provider's shape.
		f := cmp.Or(looseFile(raw), &File{Name: text(raw, "filename", "title", "name")})
		return []Piece{{Kind: KindMedia, Media: *f}}
	}
	return nil
}

// appendCall appends the block of a call in part i. alone says that the part has no other piece.
func (m *Message) appendCall(dst []Block, i int, call *Piece, alone bool) []Block {
	p := &m.Parts[i]
	if input := m.listedInput(i); input != nil {
		call.Value = input
	}
	b := Block{Kind: KindCall, ID: plain(call.ID), Name: plain(call.Name), Text: valueText(call.Value)}
	if b.Name == "" {
		b.Name = plain(m.TypeOf(i)) // such as "web_search_call"
	}
	if call.Value == nil {
		// The input, if there is one, is in a field that the decoder does not know.
		b.Text = m.unknownFields(p)
		return append(dst, b)
	}
	dst = append(dst, b)
	// Applications add the output to their call: {"type":"tool_call","input":{},"result":"17"}.
	if output := member(p.Raw.Of(m.b), "output", "result"); alone && output != nil {
		dst = m.appendResult(dst, i, &Piece{ID: call.ID, Name: call.Name, Output: outputOf(output, anyOutput)})
	}
	return dst
}

// listedInput returns the input that LangChain lists in "tool_calls" for the call in part i, nil if
// there is none. After a stream, Claude's block in the content still has an empty input.
func (m *Message) listedInput(i int) []byte {
	p := &m.Parts[i]
	listed := m.listedCall(p)
	// Only the first call with an id gets it, or many small calls would each repeat a large input.
	if listed.None() || m.indexBlocks().blocks[p.ID] != i {
		return nil
	}
	return member(listed.Of(m.b), "args")
}

// appendResult appends the block of a result in part i, and one for each file in its output.
func (m *Message) appendResult(dst []Block, i int, result *Piece) []Block {
	p := &m.Parts[i]
	var texts [][]byte
	var files []Block
	result.liftFiles()
	for _, o := range result.Output {
		switch o.Kind {
		case KindMedia:
			files = append(files, fileBlock(o.Media))
		case KindText:
			texts = append(texts, valueText(o.Text))
		default:
			texts = append(texts, valueText(o.Value))
		}
	}
	b := Block{Kind: KindResult, ID: plain(result.ID), Name: plain(result.Name), Text: bytes.Join(texts, []byte("\n"))}
	b.Failed = result.Failed || isMember(text(p.Raw.Of(m.b), "status"), "error")
	switch {
	case p.Raw.None():
		// The content of a tool message is neither a string nor a list.
		b.Text = m.find(m.top, "content").Of(m.b)
	case len(result.Output) == 0 && p.Kind == KindResult && m.slot(i).at.None():
		// The output, if there is one, is in a field that the decoder does not know.
		b.Text = m.unknownFields(p)
	}
	return append(append(dst, b), files...)
}

func fileBlock(f File) Block {
	b := Block{Kind: KindMedia, Name: plain(f.Name), file: f}
	switch {
	case b.Name != "":
	case f.picture():
		b.Name = "image"
	default:
		b.Name = "file"
	}
	return b
}

// thoughts returns the text of a reasoning part, nil if its provider has encrypted it. known is its
// Part.Text.
func thoughts(pieces []Piece, raw, known []byte) []byte {
	if len(known) > 0 {
		return valueText(known)
	}
	// The decoders skip reasoning that cannot be sent on, such as a summary of Responses.
	if len(pieces) == 0 || len(pieces[0].Text) <= len(`""`) {
		pieces = textOf(member(raw, "summary"), member(raw, "thinking"), member(raw, "reasoning"), member(raw, "content"))
	}
	if len(pieces) == 0 {
		return nil
	}
	return valueText(pieces[0].Text)
}

// valueText returns the text of a JSON string, and any other value as it is.
func valueText(v []byte) []byte {
	if len(v) > 0 && v[0] == '"' {
		return jsonscan.Text(nil, v)
	}
	return v
}

// partJSON returns the JSON of a part. An item of Responses is the whole message, so it loses the
// server's fields.
func (m *Message) partJSON(p *Part) []byte {
	raw := p.Raw.Of(m.b)
	if p.Raw != m.body {
		return raw
	}
	return without(raw, IsServerField)
}

// unknownFields returns the fields of a call or result that say more than its name and id, as a
// JSON object. It returns nil if there are none.
func (m *Message) unknownFields(p *Part) []byte {
	raw := p.Raw.Of(m.b)
	if len(raw) == 0 || raw[0] != '{' {
		return raw
	}
	rest := without(raw, func(key, _ []byte) bool {
		return isEnvelopeField(key) || isMember(key, ownIDs...) || isMember(key, "name", "toolName", "tool_name")
	})
	if len(rest) == len("{}") {
		return nil
	}
	return rest
}

// isEnvelopeField reports whether a field of a message or a part identifies it, and is no content.
func isEnvelopeField(key []byte) bool {
	switch string(key[1 : len(key)-1]) {
	case "type", "id", "role", "status", "state", "index":
		return true
	}
	return isMember(key, StoreFields...)
}
