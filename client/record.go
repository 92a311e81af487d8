package client

import "encoding/json"

// Record says which messages a window has. Pass Window.Record as WriteOptions.Record when you
// append the model's reply, and the console shows what the model saw. Model tells the server how to
// count tokens, and may also come alone.
type Record struct {
	// Model, Finish and Usage are optional. Usage is the usage object of a response of OpenAI or
	// Anthropic, as a struct, a map or json.RawMessage.
	Model  string
	Finish string
	Usage  any

	window map[string]json.RawMessage
}

// UnmarshalJSON keeps all fields of a window's record, including those of newer servers.
func (r *Record) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &r.window) }

// MarshalJSON returns the record as an append sends it.
func (r *Record) MarshalJSON() ([]byte, error) {
	fields := map[string]any{"model": r.Model, "finish": r.Finish, "usage": r.Usage}
	for name, value := range r.window {
		fields[name] = value
	}
	return json.Marshal(fields)
}
