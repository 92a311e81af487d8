package turn

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// This file compares the text of a changed message with the stored one, and builds its replacement.

// editedMark is the metadata field of an edit that a turn has stored. Its value is the seq of that edit,
// since a back end that edits the message again may copy the metadata.
const editedMark = "gateway_edited"

func isEdited(json []byte) bool {
	if !bytes.Contains(json, []byte(editedMark)) { // much faster than parsing
		return false
	}
	seq := message.SeqOf(json)
	return seq > 0 && jsonscan.ParseFields(json).Object("metadata").Number(editedMark) == seq
}

// likeness says how a sent message differs from a stored one.
type likeness uint8

const (
	otherText likeness = iota + 1
	// shorterText has lost a quarter or more, unlike a correction.
	shorterText
	// partOfText is a question without the text that was retrieved for it, or a truncated message.
	partOfText
	onlyFilesDiffer
)

// comparison is the result of comparing a sent message with a stored one.
type comparison struct {
	likeness
	// lacksFiles says that the sent one has fewer files.
	lacksFiles bool
}

func compareContents(stored, sent contents) comparison {
	return comparison{likenessOf(stored, sent), len(sent.files) < len(stored.files)}
}

// contents is what a message says.
type contents struct {
	text  []byte
	files []uint64 // hashes of its other parts
}

func contentsOf(json []byte) (c contents) {
	var f fingerprinter
	print := f.of(json)
	c.text = bytes.TrimSpace(f.text)
	if print.reply {
		c.text = afterReasoning(c.text)
	}
	for _, p := range f.m.Parts {
		isText := p.Kind == message.KindText && !p.Text.None()
		if !isText && !p.Raw.None() && p.Kind != message.KindReasoning && p.Kind != message.KindMarker {
			c.files = append(c.files, f.strings(p.Raw.Of(json), true))
		}
	}
	return c
}

// maxFileNote bounds the text that a client puts in the place of a file, such as "[image removed]".
const maxFileNote = 200

func likenessOf(stored, sent contents) likeness {
	dropped := len(stored.files) - len(sent.files)
	isNew := func(file uint64) bool { return !slices.Contains(stored.files, file) }
	if slices.ContainsFunc(sent.files, isNew) {
		return otherText
	}
	hasText := bytes.HasPrefix(sent.text, stored.text) || bytes.HasSuffix(sent.text, stored.text)
	switch {
	case dropped > 0 && hasText && isFileNote(sent.text, stored.text, dropped):
		return onlyFilesDiffer
	case len(sent.text) > 0 && bytes.Contains(stored.text, sent.text):
		return partOfText
	case 4*len(sent.text) <= 3*len(stored.text):
		return shorterText
	}
	return otherText
}

// isFileNote reports whether a text that begins or ends with the stored one adds only notes in brackets.
// Anything else may be the user's.
func isFileNote(sent, stored []byte, files int) bool {
	added, cut := bytes.CutPrefix(sent, stored)
	if !cut {
		added = bytes.TrimSuffix(sent, stored)
	}
	added = bytes.TrimSpace(added)
	if len(added) == 0 || len(stored) == 0 {
		return len(added) <= files*maxFileNote
	}
	inBrackets := bytes.ContainsAny(added[:1], "[(<") && bytes.ContainsAny(added[len(added)-1:], "])>")
	return inBrackets && len(added) <= files*maxFileNote
}

// replacement returns the message that takes the place of a stored one, and will get the seq next. steps are
// the model's earlier messages in the same answer.
func replacement(stored, sent []byte, steps [][]byte, next uint64) []byte {
	old := jsonscan.ParseFields(stored)
	fields := jsonscan.ParseFields(sent)
	// The stored message keeps what the client lacks, such as signed reasoning or an old file.
	if len(contentsOf(sent).files) == 0 && old.Get("content") != nil && old.Get("parts") == nil {
		name := fields.Get("name")
		fields = old.Without("annotations", "audio", "name").With("content", withTexts(old, textsAfter(steps, sent)))
		if name != nil {
			fields = fields.With("name", name)
		}
	}
	// By the id, a purge of the edit finds the earlier texts.
	id := old.Get("id")
	if id == nil {
		id = quote("msg_seq_" + strconv.FormatUint(message.SeqOf(stored), 10))
	}
	metadata := old.Object("metadata").With(editedMark, strconv.AppendUint(nil, next, 10))
	return fields.Without(message.ServerFields...).With("id", id).With("metadata", metadata.Encode()).Encode()
}

// textsAfter returns the texts of a message as JSON strings, without those of the steps that it begins with.
func textsAfter(steps [][]byte, json []byte) (texts [][]byte) {
	whole := contentsOf(json).text
	rest := whole
	for _, step := range steps {
		rest = bytes.TrimSpace(bytes.TrimPrefix(rest, contentsOf(step).text))
	}
	var m message.Message
	if len(rest) < len(whole) || m.Read(json) != nil {
		return [][]byte{quote(string(rest))}
	}
	for _, p := range m.Parts {
		if p.Kind == message.KindText && !p.Text.None() {
			texts = append(texts, p.Text.Of(json))
		}
	}
	return texts
}

// withTexts returns the content of a message with other texts, in the place of its first one.
func withTexts(stored jsonscan.Fields, texts [][]byte) []byte {
	content := stored.Get("content")
	if content[0] != '[' && len(texts) == 1 {
		return texts[0]
	}
	textType := textTypeOf(stored)
	var parts [][]byte
	at := -1
	for _, part := range jsonscan.List(content) {
		partType := jsonscan.ParseFields(part).Text("type")
		switch {
		case !slices.Contains(textTypes, partType):
			parts = append(parts, part)
		case at < 0:
			at, textType = len(parts), partType
		}
	}
	if at < 0 {
		at = len(parts)
	}
	// The other fields of a part, such as citations, belong to the old text.
	for i, text := range texts {
		parts = slices.Insert(parts, at+i, jsonscan.Fields{{"type", quote(textType)}, {"text", text}}.Encode())
	}
	if len(parts) == 0 {
		return quote("")
	}
	return jsonscan.AppendList(nil, parts)
}

var textTypes = []string{"text", "input_text", "output_text"}
