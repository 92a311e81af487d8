package convtest

import (
	_ "embed"
	"encoding/json"
	"regexp"
)

//go:embed samples.json
var samples []byte

// Sample is a message in one of the shapes of docs/messages.md, with its role and blocks as
// ?blocks=true returns them. Every reader of messages is tested with all samples.
type Sample struct {
	Name    string
	Message json.RawMessage
	Role    string
	Blocks  []Block
}

// Block is a part of a message as people read it.
type Block struct {
	Kind, ID, Name, Text, URL string
	Failed                    bool
}

// Samples returns the cases of samples.json.
func Samples() []Sample {
	var all []Sample
	if err := json.Unmarshal(samples, &all); err != nil {
		panic(err)
	}
	return all
}

// Stored returns the message with the fields that the server adds.
func (s *Sample) Stored() []byte {
	fields := s.Message[1 : len(s.Message)-1]
	return []byte(`{"seq":1,` + string(fields) + `,"token_count":9,"metadata":{},"inserted_at":"2026-01-24T12:00:00.000Z"}`)
}

// jsonSyntax matches the field names and the punctuation of JSON, and the type of a part.
var jsonSyntax = regexp.MustCompile(`"type":"\w+"|"\w+":|[][{}",]`)

// Values returns the text of the block without the syntax of JSON, if it has any.
func (b *Block) Values() string { return jsonSyntax.ReplaceAllString(b.Text, " ") }
