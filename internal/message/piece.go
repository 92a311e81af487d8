package message

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/models"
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

	from  *stored // nil for what rendering adds
	index int     // in its message
	part  int     // index of the part that it was read from
	order int     // in the conversation
	call  *Piece  // of a result
	done  *Piece  // the result of a call
	id    []byte  // of a call, in the answer
	bare  bool    // a call without the id that its format wants
	// blanked marks a computer's result whose screen was replaced by BlankScreen.
	blanked bool

	ties   Ties
	turn   *turn  // of a call
	newest *Piece // the newest result of a call
	runsOn bool   // a call that the format accepts without a result
	// provisional marks a piece that the next message may replace or remove.
	provisional bool
	unlinked    bool // a program without its output, or the reverse
	denied      bool // a result whose words say that its call was denied
	inField     bool // reasoning that is sent as "reasoning_content"
	steers      bool // see Message.IsSteering
	compacts    bool // see Message.ReplacesEarlier

	mark    []byte    // its "cache_control"
	counted fileCount // of a file that is sent
}

// File is a picture, sound, video or document: its Data in base64, or its URL.
type File struct {
	Type, Name, Data, URL []byte // JSON strings
	ID                    []byte // of a file that is kept at OpenAI

	detail models.Detail // an image was counted by it, so OpenAI's formats must keep it
}

// raw returns the part as it was stored if it has this shape and its id is still right, else nil.
func (p *Piece) raw(shape Shape) []byte {
	if p.Shape != shape || !p.sameID() {
		return nil
	}
	return p.Raw
}

// sameID reports whether a call has its own id in the answer, and a result that of its call.
func (p *Piece) sameID() bool {
	call := p
	if p.call != nil {
		call = p.call
	}
	return !call.bare && (len(p.ID) == 0 || len(call.id) == 0 || plain(p.ID) == plain(call.id))
}

// withID returns the object v, the call or result p, with the call's new id in the named field.
func (p *Piece) withID(v []byte, ofCall, ofResult string) []byte {
	if p.call != nil {
		return with(v, ofResult, p.call.id)
	}
	return with(v, ofCall, p.id)
}

// place tells the piece apart from all others of the conversation, in every window.
func (p *Piece) place() string {
	if p.from == nil {
		return "0"
	}
	return p.from.seq + "-" + strconv.Itoa(p.index)
}

// blank reports whether a text has nothing but spaces. Some providers refuse it.
func (p *Piece) blank() bool { return isBlankText(p.Text) }

func isBlankText(words []byte) bool {
	for i := 1; i < len(words)-1 && words[i] < utf8.RuneSelf; i++ {
		if c := words[i]; c == '\\' && strings.IndexByte("nrt", words[i+1]) >= 0 {
			i++
		} else if c == '\\' {
			break
		} else if c != ' ' {
			return false
		}
	}
	return strings.TrimSpace(plain(words)) == ""
}

// member returns the value of the first of the names that the object v has, nil if there is none or
// it is null.
func member(v []byte, names ...string) []byte {
	found := jsonscan.Lookup(v, names...)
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
func plain(s []byte) string { return jsonscan.String(s) }

// quoted returns s as JSON string.
func quoted(s string) []byte { return jsonscan.AppendQuoted(nil, s) }

// hasType reports whether the object v has one of these types.
func hasType(v []byte, types ...string) bool { return isMember(text(v, "type"), types...) }

// isTrue reports whether a member of the object v is true.
func isTrue(v []byte, name string) bool { return string(member(v, name)) == "true" }

// without returns the object v without the members that drop names. The other bytes stay.
func without(v []byte, drop func(key, value []byte) bool) []byte {
	return jsonscan.AppendWithout(make([]byte, 0, len(v)), v, drop)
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

// with returns the object v with another value for a member that it has.
func with(v []byte, name string, value []byte) []byte {
	at := Lookup(v, Span{0, len(v)}, name)
	if at.None() {
		return v
	}
	return slices.Concat(v[:at.From], value, v[at.To:])
}

// isJSON returns the JSON value in a text, nil if the text is something else.
func isJSON(s string) []byte {
	b := []byte(s)
	start, end, err := jsonscan.Document(b)
	if err != nil {
		return nil
	}
	return b[start:end]
}

// object returns the input of a call as JSON object. Models write it as text, which may be broken.
func (p *Piece) object() []byte {
	v := p.Value
	if len(v) > 0 && v[0] == '"' {
		s := plain(v)
		if len(bytes.TrimSpace([]byte(s))) == 0 {
			return []byte("{}")
		}
		if inner := isJSON(s); len(inner) > 0 && inner[0] == '{' {
			return inner
		}
	}
	switch {
	case len(v) == 0:
		return []byte("{}")
	case v[0] == '{':
		return v
	}
	return append(append([]byte(`{"input":`), v...), '}')
}

// arguments returns the input of a call as JSON string.
func (p *Piece) arguments() []byte {
	if len(p.Value) > 2 && p.Value[0] == '"' {
		if inner := isJSON(plain(p.Value)); len(inner) > 0 && inner[0] == '{' {
			return p.Value
		}
	}
	return quoted(string(p.object()))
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
	for _, e := range jsonscan.List(v) {
		p, ok := part(e)
		if !ok {
			p, unknown = Piece{Kind: KindOther, Value: e}, true
		}
		if p.Kind == KindMedia {
			files = true
			p.Media.detail = detailOf(e)
		}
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
func textOf(values ...[]byte) []Piece { return joinedTextOf(`\n`, values...) }

// joinedTextOf is textOf with another separator, which is the content of a JSON string.
func joinedTextOf(separator string, values ...[]byte) []Piece {
	var texts [][]byte
	for _, v := range values {
		if len(v) > 2 && v[0] == '"' {
			texts = append(texts, v)
		}
		for _, e := range jsonscan.List(v) {
			if s := text(e, "text"); s != nil {
				texts = append(texts, s)
			}
		}
	}
	if len(texts) == 0 {
		return nil
	}
	return []Piece{{Kind: KindText, Text: joined(texts, separator)}}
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
