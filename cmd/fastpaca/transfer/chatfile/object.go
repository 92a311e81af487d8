package chatfile

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Package jsonscan parses and encodes. The types here add what chat files need: a number can stand
// for a text, and of two fields with the same name the first counts, even if it is null.

// value is valid JSON text without white space around it. nil is a missing value.
type value []byte

func (v value) is(kind byte) bool { return len(v) > 0 && v[0] == kind }

func (v value) isNull() bool { return len(v) == 0 || v[0] == 'n' }

// isEmpty reports whether v is null, "", [] or {}.
func (v value) isEmpty() bool { return jsonscan.IsEmpty(v) }

// text returns the content of a string, and the digits of a number. Other values have none.
func (v value) text() string {
	isNumber := len(v) > 0 && (v[0] == '-' || v[0] >= '0' && v[0] <= '9')
	if isNumber {
		return string(v)
	}
	return jsonscan.String(v)
}

// list returns the elements of an array, and nothing for other values.
func (v value) list() (all []value) {
	for _, element := range jsonscan.List(v) {
		all = append(all, element)
	}
	return all
}

// object returns the fields of an object, and nothing for other values.
func (v value) object() (o object) {
	for _, f := range jsonscan.ParseFields(v) {
		o = append(o, field{f.Name, f.Value})
	}
	return o
}

// embedded returns the JSON that a string holds, as in a dump of a JSON column. It returns other
// values as they are, and nil if the string holds no JSON.
func (v value) embedded() value {
	if !v.is('"') {
		return v
	}
	text := []byte(v.text())
	from, to, err := jsonscan.Document(text)
	if err != nil {
		return nil
	}
	return text[from:to]
}

func quoted(s string) value {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // every string can be encoded
	return out.Bytes()[:out.Len()-len("\n")]
}

func array(elements []value) value {
	raw := make([][]byte, len(elements))
	for i, e := range elements {
		raw[i] = e
	}
	return jsonscan.AppendList(nil, raw)
}

// object is a JSON object whose fields keep their order and their values byte for byte.
type object []field

type field struct {
	name  string
	value value
}

func (o object) index(name string) int {
	return slices.IndexFunc(o, func(f field) bool { return f.name == name })
}

func (o object) get(name string) value {
	if i := o.index(name); i >= 0 {
		return o[i].value
	}
	return nil
}

// with returns o with another field, unless v is null.
func (o object) with(name string, v value) object {
	if v.isNull() {
		return o
	}
	return append(o, field{name, v})
}

func (o object) without(names ...string) object {
	return slices.DeleteFunc(slices.Clone(o), func(f field) bool { return slices.Contains(names, f.name) })
}

// merged returns the fields of first, and those of second that have other names.
func merged(first, second object) object {
	names := make(map[string]bool, len(first))
	for _, f := range first {
		names[f.name] = true
	}
	all := slices.Clone(first)
	for _, f := range second {
		if !names[f.name] {
			all = append(all, f)
		}
	}
	return all
}

func (o object) json() value {
	fields := make(jsonscan.Fields, len(o))
	for i, f := range o {
		fields[i] = jsonscan.Field{Name: f.name, Value: f.value}
	}
	return fields.Encode()
}

// folded returns a name without case and separators: "Conversation ID" is "conversationid".
func folded(name string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// canonical returns JSON with sorted fields and without white space and needless escapes, so that
// a reformatted file has the same content.
func canonical(text []byte) []byte {
	var v any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&v) != nil {
		return text
	}
	out, _ := json.Marshal(v) // it was JSON
	return out
}
