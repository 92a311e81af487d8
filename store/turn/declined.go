package turn

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// declinedMark is the metadata field of the messages of a turn that the provider has declined. It tells
// them from messages that were deleted through the API, which no resent history brings back.
const declinedMark = "gateway_declined"

// MarkDeclined returns a message with that mark.
func MarkDeclined(json []byte) []byte { return withMark(jsonscan.ParseFields(json), declinedMark) }

// IsDeclined reports whether a message has it.
func IsDeclined(json []byte) bool { return hasMark(json, declinedMark) }

// withMark encodes a message with a metadata field that is true.
func withMark(fields jsonscan.Fields, mark string) []byte {
	return fields.With("metadata", fields.Object("metadata").With(mark, []byte("true")).Encode()).Encode()
}

func hasMark(json []byte, mark string) bool {
	// The search is much faster than parsing.
	return bytes.Contains(json, []byte(mark)) && jsonscan.ParseFields(json).Object("metadata").IsTrue(mark)
}
