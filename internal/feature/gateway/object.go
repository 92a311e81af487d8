package gateway

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// object is a JSON object whose values stay as they were written, so that unknown fields and large
// numbers pass through unchanged.
type object []field

type field struct {
	name  string
	value []byte
}

// parseObject returns the fields of text, or nil unless it is a valid JSON object.
func parseObject(text []byte) object {
	start := jsonscan.SkipSpace(text, 0)
	if start == len(text) || text[start] != '{' {
		return nil
	}
	o, m := object{}, jsonscan.Object(text, start)
	for m.Next() {
		o = append(o, field{string(jsonscan.Text(nil, m.Key())), m.Value()})
	}
	if end, err := m.End(); err != nil || jsonscan.SkipSpace(text, end) < len(text) {
		return nil
	}
	return o
}

// elements returns the elements of a valid JSON array, and nil for any other value.
func elements(value []byte) (list [][]byte) {
	if len(value) == 0 || value[0] != '[' {
		return nil
	}
	for e := jsonscan.Array(value, 0); e.Next(); {
		list = append(list, e.Value())
	}
	return list
}

// get returns the value of a field, or nil if it is missing or null. Of two with the same name the
// last counts, as in most parsers.
func (o object) get(name string) []byte {
	for _, f := range slices.Backward(o) {
		if f.name == name && string(f.value) == "null" {
			break
		} else if f.name == name {
			return f.value
		}
	}
	return nil
}

// text returns a field that is a string, and "" for any other.
func (o object) text(name string) string { return unquote(o.get(name)) }

// number returns a field that is a plain integer, and 0 for any other.
func (o object) number(name string) uint64 {
	n, _ := strconv.ParseUint(string(o.get(name)), 10, 53)
	return n
}

func (o object) isTrue(name string) bool { return string(o.get(name)) == "true" }

func (o object) object(name string) object { return parseObject(o.get(name)) }

// without returns a copy that lacks these fields.
func (o object) without(names ...string) object {
	return slices.DeleteFunc(slices.Clone(o), func(f field) bool { return slices.Contains(names, f.name) })
}

// with returns a copy in which the field has this value.
func (o object) with(name string, value []byte) object {
	at := slices.IndexFunc(o, func(f field) bool { return f.name == name })
	if o = o.without(name); at < 0 {
		at = len(o)
	}
	return slices.Insert(o, at, field{name, value})
}

// size returns about the length of the object's JSON.
func (o object) size() int {
	size := len("{}")
	for _, f := range o {
		size += len(f.name) + len(`"":,`) + len(f.value)
	}
	return size
}

func (o object) encode() []byte {
	dst := append(make([]byte, 0, o.size()), '{')
	for i, f := range o {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(jsonscan.AppendQuoted(dst, f.name), ':'), f.value...)
	}
	return append(dst, '}')
}

// around returns, in pieces, the JSON of the object with the further fields that are written out in
// more. It does not copy those.
func (o object) around(more ...[]byte) [][]byte {
	head := o.encode()
	if head = head[:len(head)-1]; len(o) > 0 {
		head = append(head, ',')
	}
	return slices.Concat([][]byte{head}, more, [][]byte{{'}'}})
}

func encodeArray(list [][]byte) []byte {
	return slices.Concat([]byte{'['}, bytes.Join(list, []byte{','}), []byte{']'})
}

func encodeNumber(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }

func quote(text string) []byte { return jsonscan.AppendQuoted(nil, text) }

// unquote returns the text of a JSON string, and "" for any other value.
func unquote(value []byte) string {
	if len(value) == 0 || value[0] != '"' {
		return ""
	}
	return string(jsonscan.Text(nil, value))
}
