package httpd

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store/turn/record"
	"github.com/fastpaca/context-store/window"
)

// If other entries lie between the messages of a log, as LangGraph's checkpoints do, each list of seqs
// has a range for each message. With the parameter brief, a window lacks those lists: "segments" and
// "sent" of its record are empty, and its messages have no records. The seqs of the messages say the same.

// appendBriefMessages appends the field "messages", without those that the caller holds. delta may be nil.
func appendBriefMessages(dst []byte, built *window.Window, delta *message.Delta) []byte {
	kept := 0
	if delta != nil {
		delta.MarkBrief()
		built.Each(delta.Add)
		kept = delta.Kept()
	}
	return built.AppendStoredFrom(dst, kept, record.Strip)
}
