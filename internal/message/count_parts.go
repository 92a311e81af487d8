package message

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// MaxParts bounds the parts of a new message. Read takes over 100 bytes for a part that may have
// been sent in two, and the longest replies of agents have a few thousand.
const MaxParts = 100_000

// partLists are the fields whose elements Read turns into parts.
var partLists = []string{
	"parts", "content", "content_blocks", "images", "experimental_attachments",
	"tool_calls", "toolCalls", "toolInvocations", "invalid_tool_calls",
}

// partListDepth is how deep libraries nest such a list: LangChain's kwargs.additional_kwargs.tool_calls.
const partListDepth = 2

// HasTooManyParts reports whether a message, which is valid JSON, has more than MaxParts. Unlike Read
// it takes no memory for them.
func HasTooManyParts(json []byte) bool {
	return len(json) > 2*MaxParts && countParts(json, partListDepth) > MaxParts
}

func countParts(object []byte, depth int) (n int) {
	for fields := jsonscan.ValidObject(object, 0); fields.Next(); {
		isNamed := func(name string) bool { return jsonscan.Equal(fields.Key(), name) }
		switch value := fields.Value(); {
		case value[0] == '[' && slices.ContainsFunc(partLists, isNamed):
			for list := jsonscan.ValidArray(value, 0); list.Next(); {
				n++
			}
		case value[0] == '{' && depth > 0 && !isNamed("metadata"):
			n += countParts(value, depth-1)
		}
	}
	return n
}
