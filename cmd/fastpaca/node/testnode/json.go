package testnode

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// Doc is a JSON object.
type Doc = map[string]any

// JSON encodes a value.
func JSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func str(value any) string {
	text, _ := value.(string)
	return text
}

// docs returns the objects of a JSON array.
func docs(value any) []Doc {
	objects, _ := value.([]Doc)
	list, _ := value.([]any)
	for _, element := range list {
		if object, ok := element.(Doc); ok {
			objects = append(objects, object)
		}
	}
	return objects
}

// textOf returns the text of content, which is a string or a list of parts.
func textOf(content any) string {
	text := str(content)
	for _, part := range docs(content) {
		text += str(part["text"])
	}
	return text
}

// With returns a copy of object with more fields.
func With(object, fields Doc) Doc {
	result := maps.Clone(object)
	maps.Copy(result, fields)
	return result
}

// Words returns text of about n tokens.
func Words(n int) string { return strings.Repeat(" word", n) }

// eachObject visits the objects in a decoded value, the inner ones first, in a fixed order.
func eachObject(name string, value any, visit func(name string, object Doc)) {
	for _, element := range docs(value) {
		eachObject(name, element, visit)
	}
	if object, ok := value.(Doc); ok {
		for _, field := range slices.Sorted(maps.Keys(object)) {
			eachObject(field, object[field], visit)
		}
		visit(name, object)
	}
}
