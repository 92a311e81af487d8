package client

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// marshal is json.Marshal without HTML escapes, and with encodeReply for each reply inside v, as in
// map[string]any{"role": "assistant", "content": reply.Content}.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, fmt.Errorf("fastpaca: %T cannot be sent: %w", v, err)
	}
	text := bytes.TrimSuffix(b.Bytes(), []byte("\n"))
	if !mayHoldReply(reflect.ValueOf(v), maxSoughtDepth) {
		return text, nil
	}
	return replaceReplies(reflect.ValueOf(v), text)
}

// maxSoughtDepth ends the search for a reply, since a field that encoding/json skips may lead to a cycle.
const maxSoughtDepth = 32

// mayHoldReply reports whether replaceReplies is needed, which parses the JSON again at each level.
func mayHoldReply(v reflect.Value, depth int) bool {
	v = indirect(v)
	if depth == 0 {
		return true
	}
	if !v.IsValid() || marshalsItself(v) { // such a value may guard its fields with a lock
		return false
	}
	switch v.Kind() {
	case reflect.Struct:
		if isReply(v.Type()) || isReader(v.Type()) {
			return true
		}
		for i := range v.NumField() {
			field := v.Type().Field(i)
			isWritten := isEmbedded(field) || jsonName(field) != ""
			if isWritten && mayHoldReply(v.Field(i), depth-1) {
				return true
			}
		}
	case reflect.Slice, reflect.Array:
		isBytes := v.Type().Elem().Kind() == reflect.Uint8
		for i := 0; i < v.Len() && !isBytes; i++ {
			if mayHoldReply(v.Index(i), depth-1) {
				return true
			}
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			if mayHoldReply(entries.Value(), depth-1) {
				return true
			}
		}
	}
	return false
}

// isReader reports whether t is an open file or another stream, which encoding/json writes as {}.
func isReader(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[io.Reader]())
}

// replaceReplies corrects the replies in text, which encoding/json has written for v. Starting from
// that text leaves all rules about tags and cycles to encoding/json.
func replaceReplies(v reflect.Value, text []byte) ([]byte, error) {
	v = indirect(v)
	isNested := text[0] == '{' || text[0] == '['
	if !isNested || !v.IsValid() || !v.CanInterface() || marshalsItself(v) {
		return text, nil
	}
	if string(text) == "{}" && isReader(v.Type()) {
		return nil, fmt.Errorf("fastpaca: a %s cannot be sent; pass its content as []byte", v.Type())
	}
	if isReply(v.Type()) {
		return encodeReply(v, nil)
	}
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Array {
		return replaceInList(v, text)
	}
	before := jsonscan.ParseFields(text)
	fields := slices.Clone(before)
	var err error
	switch v.Kind() {
	case reflect.Map:
		err = replaceInMap(v, fields)
	case reflect.Struct:
		fields, err = replaceInStruct(v, fields, nil)
	}
	if err != nil || reflect.DeepEqual(fields, before) {
		return text, err
	}
	return fields.Encode(), nil
}

func replaceInList(v reflect.Value, text []byte) (_ []byte, err error) {
	_, elements := cutArray(text, nil)
	if len(elements) != v.Len() { // jsonscan rejects very deep nesting
		return text, nil
	}
	for i := range elements {
		elements[i], err = replaceReplies(v.Index(i), elements[i])
		if err != nil {
			return nil, err
		}
	}
	return jsonscan.AppendList(nil, elements), nil
}

func replaceInMap(v reflect.Value, fields jsonscan.Fields) (err error) {
	keyType := v.Type().Key()
	if keyType.Kind() != reflect.String {
		return nil
	}
	for i, field := range fields {
		key := reflect.ValueOf(field.Name).Convert(keyType)
		fields[i].Value, err = replaceReplies(v.MapIndex(key), field.Value)
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceInStruct corrects the fields that come from v. hidden are the names that belong to the
// structs which embed v.
func replaceInStruct(v reflect.Value, fields jsonscan.Fields, hidden []string) (_ jsonscan.Fields, err error) {
	if isReply(v.Type()) && v.CanInterface() {
		return replaceEmbeddedReply(v, fields, hidden)
	}
	var embedded []reflect.Value
	for field, value := range v.Fields() {
		if isEmbedded(field) && indirect(value).IsValid() {
			embedded = append(embedded, indirect(value))
		}
		name := jsonName(field)
		if name == "" || slices.Contains(hidden, name) {
			continue
		}
		hidden = append(hidden, name)
		at := slices.IndexFunc(fields, func(f jsonscan.Field) bool { return f.Name == name })
		if at < 0 { // omitempty
			continue
		}
		fields[at].Value, err = replaceReplies(value, fields[at].Value)
		if err != nil {
			return nil, err
		}
	}
	for _, value := range embedded {
		fields, err = replaceInStruct(value, fields, hidden)
		if err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// replaceEmbeddedReply serves a struct that adds fields to a reply, such as an id, or overrides some.
func replaceEmbeddedReply(reply reflect.Value, fields jsonscan.Fields, hidden []string) (jsonscan.Fields, error) {
	text, err := encodeReply(reply, nil)
	if err != nil {
		return nil, err
	}
	for field := range reply.Type().Fields() {
		if name := jsonName(field); !slices.Contains(hidden, name) {
			fields = fields.Without(name)
		}
	}
	for _, field := range jsonscan.ParseFields(text).Without(hidden...) {
		if fields.Get(field.Name) == nil { // otherwise another embedded struct has it
			fields = fields.With(field.Name, field.Value)
		}
	}
	return fields, nil
}

// indirect follows pointers and interfaces. The result is invalid if one is nil.
func indirect(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

// marshalsItself reports whether encoding/json calls MarshalJSON for v, as for the SDKs' parameters.
func marshalsItself(v reflect.Value) bool {
	if v.CanAddr() {
		v = v.Addr()
	}
	return v.Type().Implements(reflect.TypeFor[json.Marshaler]())
}

// isEmbedded reports whether encoding/json writes the fields of a field in its place.
func isEmbedded(field reflect.StructField) bool {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return field.Anonymous && name == "" && t.Kind() == reflect.Struct
}

// jsonName returns the name that encoding/json gives a field, or "" if it has none.
func jsonName(field reflect.StructField) string {
	tag := field.Tag.Get("json")
	if tag == "-" || !field.IsExported() || isEmbedded(field) {
		return ""
	}
	name, _, _ := strings.Cut(tag, ",")
	return cmp.Or(name, field.Name)
}
