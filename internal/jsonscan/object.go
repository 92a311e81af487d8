package jsonscan

import (
	"slices"
	"strconv"
)

// This file reads and edits objects and arrays whose values stay as they were written, so that
// unknown fields and large numbers pass through unchanged. The functions take JSON that is known to
// be valid, without white space before it, and scan it at each call. Fields is for an object that
// comes from outside, or that is read many times.

// Locate returns the offsets of the value of the first of the names that the object at b[at] has.
// Both are 0 if it has none of them, or is no object. Of two fields with the same name the first
// counts, so that a scan can stop there.
func Locate(b []byte, at int, names ...string) (from, to int) {
	if at >= len(b) || b[at] != '{' {
		return 0, 0
	}
	best := len(names)
	for o := ValidObject(b, at); best > 0 && o.Next(); {
		for i := range best {
			if Equal(o.Key(), names[i]) {
				from = o.Start()
				to = from + len(o.Value())
				best = i
				break
			}
		}
	}
	return from, to
}

// Lookup returns the value that Locate finds in an object, nil if there is none.
func Lookup(object []byte, names ...string) []byte {
	from, to := Locate(object, 0, names...)
	if to == 0 {
		return nil
	}
	return object[from:to:to]
}

// AppendWithout appends an object without the fields for which drop returns true. key is a raw
// string. The other bytes stay.
func AppendWithout(dst, object []byte, drop func(key, value []byte) bool) []byte {
	dst = append(dst, '{')
	empty := len(dst)
	last := 0 // end of the field before, if that was kept
	for o := ValidObject(object, 0); o.Next(); {
		key, value := o.Key(), o.Value()
		end := o.Start() + len(value)
		switch {
		case drop(key, value):
			last = 0
			continue
		case last > 0:
			dst = append(dst, object[last:end]...)
		default:
			if len(dst) > empty {
				dst = append(dst, ',')
			}
			dst = append(dst, object[o.KeyStart():end]...)
		}
		last = end
	}
	return append(dst, '}')
}

// List returns the elements of an array, and nil for any other value.
func List(value []byte) (elements [][]byte) {
	if len(value) == 0 || value[0] != '[' {
		return nil
	}
	for e := ValidArray(value, 0); e.Next(); {
		elements = append(elements, e.Value())
	}
	return elements
}

// AppendList appends an array of the elements.
func AppendList(dst []byte, elements [][]byte) []byte {
	size := len("[]")
	for _, e := range elements {
		size += len(e) + len(",")
	}
	dst = append(slices.Grow(dst, size), '[')
	for i, e := range elements {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, e...)
	}
	return append(dst, ']')
}

// String returns the text of a string, and "" for any other value.
func String(value []byte) string {
	if len(value) == 0 || value[0] != '"' {
		return ""
	}
	return string(Text(nil, value))
}

// IsEmpty reports whether a value is missing, null, "", [] or {}.
func IsEmpty(value []byte) bool {
	if len(value) == 0 {
		return true
	}
	switch value[0] {
	case '[', '{':
		return SkipSpace(value, 1) == len(value)-1
	case '"':
		return len(value) == len(`""`)
	}
	return value[0] == 'n'
}

// Fields is a parsed object. Its fields keep their order.
type Fields []Field

// Field is the name of a field, unescaped, and its value as JSON. It is an alias so that vet
// accepts literals without keys, such as Fields{{"id", id}}.
type Field = struct {
	Name  string
	Value []byte
}

// ParseFields returns the fields of text, or nil unless it is a valid JSON object.
func ParseFields(text []byte) Fields {
	start := SkipSpace(text, 0)
	if start == len(text) || text[start] != '{' {
		return nil // a missing field is usual, and must not allocate an error
	}
	fields := Fields{}
	m := Object(text, start)
	for m.Next() {
		fields = append(fields, Field{String(m.Key()), m.Value()})
	}
	end, err := m.End()
	if err != nil || SkipSpace(text, end) < len(text) {
		return nil
	}
	return fields
}

// Get returns the value of a field, or nil if it is missing or null. Of two with the same name the
// last counts, as in most parsers: a check must see the value that the next server will use.
func (o Fields) Get(name string) []byte {
	for _, f := range slices.Backward(o) {
		if f.Name != name {
			continue
		}
		if string(f.Value) == "null" {
			return nil
		}
		return f.Value
	}
	return nil
}

// Text returns a field that is a string, and "" for any other.
func (o Fields) Text(name string) string { return String(o.Get(name)) }

// Number returns a field that is a plain integer, and 0 for any other.
func (o Fields) Number(name string) uint64 {
	n, _ := strconv.ParseUint(string(o.Get(name)), 10, 53)
	return n
}

// IsTrue reports whether a field is true.
func (o Fields) IsTrue(name string) bool { return string(o.Get(name)) == "true" }

// Object returns a field that is an object, and nil for any other.
func (o Fields) Object(name string) Fields { return ParseFields(o.Get(name)) }

// Without returns a copy that lacks these fields.
func (o Fields) Without(names ...string) Fields {
	return slices.DeleteFunc(slices.Clone(o), func(f Field) bool { return slices.Contains(names, f.Name) })
}

// With returns a copy in which the field has this value. A new field comes last.
func (o Fields) With(name string, value []byte) Fields {
	at := slices.IndexFunc(o, func(f Field) bool { return f.Name == name })
	rest := o.Without(name)
	if at < 0 {
		at = len(rest)
	}
	return slices.Insert(rest, at, Field{name, value})
}

// Size returns about the length of the object's JSON.
func (o Fields) Size() int {
	size := len("{}")
	for _, f := range o {
		size += len(f.Name) + len(`"":,`) + len(f.Value)
	}
	return size
}

// Encode returns the object's JSON.
func (o Fields) Encode() []byte {
	dst := append(make([]byte, 0, o.Size()), '{')
	for i, f := range o {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(AppendQuoted(dst, f.Name), ':')
		dst = append(dst, f.Value...)
	}
	return append(dst, '}')
}

// Around returns, in pieces, the JSON of the object with the further fields that are written out in
// more. It does not copy those.
func (o Fields) Around(more ...[]byte) [][]byte {
	head := o.Encode()
	head = head[:len(head)-1]
	if len(o) > 0 {
		head = append(head, ',')
	}
	return slices.Concat([][]byte{head}, more, [][]byte{{'}'}})
}
