package jsonscan

import (
	"bytes"
	"encoding/json"
)

// Marshal is json.Marshal without the escapes for HTML, for the program's own values, which always
// encode.
func Marshal(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic("jsonscan: " + err.Error() + "; this is a bug, please report it")
	}
	return bytes.TrimSpace(b.Bytes())
}
