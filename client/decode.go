package client

import (
	"encoding/json"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Messages are only split, never converted. With encoding/json that takes more CPU than the store
// needs for the whole turn, so jsonscan does it. encoding/json gets the text that jsonscan rejects:
// it accepts deeper nesting and invalid UTF-8, and words the errors.

// decodeResponse is json.Unmarshal with a fast path for the messages of a window.
func decodeResponse(body []byte, out any) error {
	var path []string
	var window func() *windowResponse
	switch out := out.(type) {
	case *windowResponse:
		path = []string{"messages"}
		window = func() *windowResponse { return out }
	case *writeResponse:
		path = []string{"window", "messages"}
		window = func() *windowResponse { return out.Window }
	default:
		return json.Unmarshal(body, out)
	}
	rest, messages := cutArray(body, path)
	err := json.Unmarshal(rest, out)
	if err != nil || len(messages) == 0 || window() == nil {
		return err
	}
	decoded := make([]Message, len(messages))
	for i, raw := range messages {
		m, isRendered := renderedMessage(raw)
		if isRendered {
			decoded[i] = m
			continue
		}
		if err := decoded[i].UnmarshalJSON(raw); err != nil {
			return err
		}
	}
	window().Messages = decoded
	return nil
}

// renderedMessage is Message.UnmarshalJSON for valid JSON in a provider's format, which it does not
// validate again. It returns false for a message with the fields that the store adds.
func renderedMessage(raw []byte) (m Message, ok bool) {
	if raw[0] != '{' {
		return Message{}, false
	}
	fields := jsonscan.ValidObject(raw, 0)
	for fields.Next() {
		switch string(jsonscan.Text(nil, fields.Key())) {
		case "role":
			m.Role = jsonscan.String(fields.Value())
		case "id":
			m.ID = jsonscan.String(fields.Value())
		case "seq", "token_count", "inserted_at", "erased":
			return Message{}, false
		}
	}
	m.JSON = slices.Clone(raw)
	return m, true
}

// cutArray returns text with an empty array in place of the one at a path of fields, and the
// elements of that array. If it finds none, it returns text as it is.
func cutArray(text []byte, path []string) (rest []byte, elements [][]byte) {
	from, to, err := jsonscan.Document(text)
	if err != nil {
		return text, nil
	}
	for _, name := range path {
		from, to = jsonscan.Locate(text, from, name)
		if to == 0 {
			return text, nil
		}
	}
	if text[from] != '[' {
		return text, nil
	}
	return slices.Concat(text[:from], []byte("[]"), text[to:]), jsonscan.List(text[from:to])
}

// elementsOf splits an array. The elements may share its memory.
func elementsOf(array []byte) (elements []json.RawMessage, err error) {
	_, found := cutArray(array, nil)
	if len(found) == 0 {
		err = json.Unmarshal(array, &elements)
		return elements, err
	}
	for _, element := range found {
		elements = append(elements, element)
	}
	return elements, nil
}

// membersOf splits an object. The values may share its memory. A struct would not do, because
// encoding/json would take a field "Role" for "role".
func membersOf(object []byte) (members map[string]json.RawMessage, err error) {
	fields := jsonscan.ParseFields(object)
	if fields == nil {
		err = json.Unmarshal(object, &members)
		return members, err
	}
	members = make(map[string]json.RawMessage, len(fields))
	for _, field := range fields {
		members[field.Name] = field.Value
	}
	return members, nil
}
