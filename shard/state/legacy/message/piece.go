package message

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Piece is a part of a message in the form between two providers. Texts, ids and names are JSON
// strings as they were stored, with their quotes, so that no character changes on the way. They are
// nil where there is none.
type Piece struct {
	Kind  Kind
	Shape Shape  // of the part that it was read from
	Raw   []byte // that part, nil if there is none that holds this piece alone
	Text  []byte // of KindText, KindReasoning and a readable KindCompaction

	ID, Name []byte  // of a call and of a result
	Value    []byte  // the input of a call; as part of an output, any JSON
	Output   []Piece // of a result: KindText, KindMedia, or KindOther with Value
	Failed   bool    // the result is an error

	Media File

	// Signature is the provider's proof for reasoning, or for the part of a Gemini answer. It is of
	// use to its Owner only.
	Signature []byte
	Owner     Shape

	// Meta is what the ai-sdk keeps for providers beside a part.
	Meta []byte

	// approval is the "approval" of an ai-sdk's call: its id, and whether the user approved.
	approval []byte
}

// File is a picture, sound, video or document: its Data in base64, or its URL.
type File struct {
	Type, Name, Data, URL []byte // JSON strings
}

// member returns the value of the first of the names that the object v has, nil if there is none or
// it is null.
func member(v []byte, names ...string) []byte {
	if len(v) == 0 {
		return nil
	}
	found := Lookup(v, Span{0, len(v)}, names...).Of(v)
	if len(found) == 0 || found[0] == 'n' {
		return nil
	}
	return found
}

// text returns a member of the object v that is a JSON string and not empty.
func text(v []byte, names ...string) []byte {
	if s := member(v, names...); len(s) > 2 && s[0] == '"' {
		return s
	}
	return nil
}

// said returns a text that may be empty: reasoning whose words the provider keeps to itself has no
// more than a signature.
func said(v []byte, name string) []byte {
	if s := member(v, name); len(s) > 0 && s[0] == '"' {
		return s
	}
	return []byte(`""`)
}

// plain returns the text of a JSON string.
func plain(s []byte) string {
	if len(s) == 0 {
		return ""
	}
	return string(jsonscan.Text(nil, s))
}

// quoted returns s as JSON string.
func quoted(s string) []byte { return jsonscan.AppendQuoted(nil, s) }

// hasType reports whether the object v has one of these types.
func hasType(v []byte, types ...string) bool { return isMember(text(v, "type"), types...) }

// isTrue reports whether a member of the object v is true.
func isTrue(v []byte, name string) bool { return string(member(v, name)) == "true" }

// elements returns the elements of a JSON array.
func elements(v []byte) (all [][]byte) {
	if len(v) == 0 || v[0] != '[' {
		return nil
	}
	for list := jsonscan.ValidArray(v, 0); list.Next(); {
		all = append(all, list.Value())
	}
	return all
}

// without returns the object v without the members that drop names. The other bytes stay.
func without(v []byte, drop func(key, value []byte) bool) []byte {
	return appendWithout(make([]byte, 0, len(v)), v, drop)
}

func appendWithout(out, v []byte, drop func(key, value []byte) bool) []byte {
	out = append(out, '{')
	empty := len(out)
	last := 0 // end of the member before, if that was kept
	for o := jsonscan.ValidObject(v, 0); o.Next(); {
		key, value := o.Key(), o.Value()
		end := o.Start() + len(value)
		switch {
		case drop(key, value):
			last = 0
			continue
		case last > 0:
			out = append(out, v[last:end]...)
		default:
			if len(out) > empty {
				out = append(out, ',')
			}
			out = append(out, v[o.KeyStart():end]...)
		}
		last = end
	}
	return append(out, '}')
}

// omit returns the object v without the named fields.
func omit(v []byte, names ...string) []byte {
	return without(v, func(key, _ []byte) bool { return isMember(key, names...) })
}

// merged returns the object v with those fields of each further object that it does not have yet.
func merged(v []byte, objects ...[]byte) []byte {
	has := map[string]bool{}
	added, copied := v, false // added has the fields that are not in has yet
	for _, more := range objects {
		if len(more) == 0 || more[0] != '{' {
			continue
		}
		for o := jsonscan.ValidObject(added, 0); o.Next(); {
			has[plain(o.Key())] = true
		}
		added = without(more, func(key, _ []byte) bool { return has[plain(key)] })
		switch {
		case len(has) == 0:
			v = added
		case len(added) == len("{}"):
		case copied:
			v = append(append(v[:len(v)-1], ','), added[1:]...)
		default:
			v, copied = slices.Concat(v[:len(v)-1], []byte{','}, added[1:]), true
		}
	}
	return v
}

// outputOf reads the output of a tool: a text, a list of parts, or any JSON. part reads an element
// of the list and returns false for one that it does not know.
func outputOf(v []byte, part func(v []byte) (Piece, bool)) []Piece {
	if len(v) == 0 || v[0] == 'n' || string(v) == `""` {
		return nil
	}
	if v[0] == '"' {
		return []Piece{{Kind: KindText, Text: v}}
	}
	var all []Piece
	files, unknown := false, false
	for _, e := range elements(v) {
		p, ok := part(e)
		if !ok {
			p, unknown = Piece{Kind: KindOther, Value: e}, true
		}
		files = files || p.Kind == KindMedia
		if p.Kind != KindText || len(p.Text) > 2 {
			all = append(all, p)
		}
	}
	if len(all) > 0 && (files || !unknown) { // a file must never become text
		return all
	}
	return []Piece{{Kind: KindOther, Value: v}}
}

// textPart reads {"type":"text","text":"..."} and its relatives.
func textPart(v []byte) (Piece, bool) {
	s := member(v, "text")
	// {"text":"...","score":1} is a row of the tool's own data.
	return Piece{Kind: KindText, Text: s}, len(s) > 0 && s[0] == '"' && (hasType(v, "text", "input_text", "output_text") || isBlock(v))
}

// textOf returns one piece with all texts of the values: strings, and lists of parts with a "text".
// It returns none if there is no text.
func textOf(values ...[]byte) []Piece {
	var texts [][]byte
	for _, v := range values {
		if len(v) > 2 && v[0] == '"' {
			texts = append(texts, v)
		}
		for _, e := range elements(v) {
			if s := text(e, "text"); s != nil {
				texts = append(texts, s)
			}
		}
	}
	if len(texts) == 0 {
		return nil
	}
	return []Piece{{Kind: KindText, Text: joined(texts, `\n`)}}
}

// noOutput stands for the output of a tool that has none where a provider wants a text.
const noOutput = "(no output)"

// outputText returns the texts of an output as one JSON string.
func (p *Piece) outputText() []byte {
	var texts [][]byte
	for i := range p.Output {
		switch o := &p.Output[i]; o.Kind {
		case KindText:
			texts = append(texts, o.Text)
		case KindOther:
			texts = append(texts, quoted(string(o.Value)))
		}
	}
	switch {
	case len(texts) > 0:
	case len(p.Output) > 0:
		return quoted("(the output is attached to the next user message)")
	default:
		return quoted(noOutput)
	}
	return joined(texts, `\n`)
}

// joined joins JSON strings. between is written as in JSON.
func joined(texts [][]byte, between string) []byte {
	if len(texts) == 1 {
		return texts[0]
	}
	out := []byte{'"'}
	for i, s := range texts {
		if i > 0 {
			out = append(out, between...)
		}
		out = append(out, s[1:len(s)-1]...)
	}
	return append(out, '"')
}

// fields builds a JSON object in dst from names and values. A member without a value is left out.
func fields(dst []byte, members ...any) []byte {
	size := len("{}")
	for _, m := range members {
		text, _ := m.(string)
		value, _ := m.([]byte)
		size += len(text) + len(value) + len(`"":`)
	}
	dst = append(slices.Grow(dst, size), '{')
	first := true
	for i := 0; i < len(members); i += 2 {
		text, isText := members[i+1].(string)
		value, _ := members[i+1].([]byte)
		if !isText && len(value) == 0 {
			continue
		}
		if !first {
			dst = append(dst, ',')
		}
		first = false
		dst = append(append(append(dst, '"'), members[i].(string)...), `":`...)
		if dst = append(dst, value...); isText {
			dst = jsonscan.AppendQuoted(dst, text)
		}
	}
	return append(dst, '}')
}

// jsonObject returns the object that fields builds.
func jsonObject(members ...any) []byte { return fields(nil, members...) }
