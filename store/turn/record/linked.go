package record

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// LinkedMark is the metadata field of a linked context: true, or "thread" once the user's
// conversation goes on there.
const LinkedMark = "gateway_linked"

// IsSideRequest reports whether the context with this metadata holds an application's own request,
// such as for a title or a grade. Browsers must not see its prompt and reply.
func IsSideRequest(metadata []byte) bool {
	return bytes.Contains(metadata, []byte(LinkedMark)) && jsonscan.ParseFields(metadata).IsTrue(LinkedMark)
}
