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
	lacksOnlyFiles
)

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
		return lacksOnlyFiles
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
	now := contentsOf(sent)
	for _, step := range steps {
		now.text = bytes.TrimSpace(bytes.TrimPrefix(now.text, contentsOf(step).text))
	}
	fields := jsonscan.ParseFields(sent)
	// The stored message keeps what the client lacks, such as signed reasoning or an old file.
	if len(now.files) == 0 && old.Get("content") != nil && old.Get("parts") == nil {
		fields = old.Without("annotations", "audio").With("content", withText(stored, old.Get("content"), now.text))
	}
	// By the id, a purge of the edit finds the earlier texts.
	id := old.Get("id")
	if id == nil {
		id = quote("msg_seq_" + strconv.FormatUint(message.SeqOf(stored), 10))
	}
	metadata := old.Object("metadata").With(editedMark, strconv.AppendUint(nil, next, 10))
	return fields.Without("seq", "token_count", "inserted_at").With("id", id).With("metadata", metadata.Encode()).Encode()
}

// withText returns the content of a message with one text in the place of all that it has.
func withText(stored, content, text []byte) []byte {
	quoted := quote(string(text))
	if content[0] != '[' {
		return quoted
	}
	var parts [][]byte
	placed := false
	for _, part := range jsonscan.List(content) {
		fields := jsonscan.ParseFields(part)
		isText := slices.Contains(textTypes, fields.Text("type"))
		switch {
		case !isText:
			parts = append(parts, part)
		case !placed: // its citations belong to the old text
			parts = append(parts, jsonscan.Fields{{"type", fields.Get("type")}, {"text", quoted}}.Encode())
			placed = true
		}
	}
	if !placed {
		parts = append(parts, jsonscan.Fields{{"type", quote(textTypeOf(jsonscan.ParseFields(stored)))}, {"text", quoted}}.Encode())
	}
	return jsonscan.AppendList(nil, parts)
}

var textTypes = []string{"text", "input_text", "output_text"}
