package promptcache

import (
	"encoding/json"
	"fmt"
)

// object is a decoded JSON object. Its methods return zero for a field of another type.
type object map[string]any

func decode(body []byte) (object, error) {
	var request object
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("the request body is not a JSON object: %w", err)
	}
	return request, nil
}

func (o object) text(field string) string {
	text, _ := o[field].(string)
	return text
}

func (o object) child(field string) object {
	child, _ := o[field].(map[string]any)
	return child
}

// parts returns the objects of a list. A string is short for one text part.
func (o object) parts(field string) (parts []object) {
	if text := o.text(field); text != "" {
		return []object{{"type": "text", "text": text}}
	}
	list, _ := o[field].([]any)
	for _, item := range list {
		part, _ := item.(map[string]any)
		parts = append(parts, part)
	}
	return parts
}
