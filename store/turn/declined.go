package turn

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// declinedMark is the metadata field of the messages of a turn that the provider has declined. It tells
// them from messages that were deleted through the API, which no resent history brings back.
const declinedMark = "gateway_declined"

// MarkDeclined returns a message with that mark.
func MarkDeclined(json []byte) []byte {
	fields := jsonscan.ParseFields(json)
	return fields.With("metadata", fields.Object("metadata").With(declinedMark, []byte("true")).Encode()).Encode()
}

// IsDeclined reports whether a message has it.
func IsDeclined(json []byte) bool {
	// The search is much faster than parsing.
	return bytes.Contains(json, []byte(declinedMark)) && jsonscan.ParseFields(json).Object("metadata").IsTrue(declinedMark)
}
