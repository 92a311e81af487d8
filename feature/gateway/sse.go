package gateway

import (
	"bytes"
	"io"

	"github.com/fastpaca/context-store/internal/sse"
)

// nextEvent returns the next event of a provider's stream, which is valid until the following call.
// Some servers omit the last blank line. The event gets one, since SDKs would discard it otherwise.
func nextEvent(events *sse.Reader) (sse.Event, error) {
	e, err := events.Next()
	if err == io.EOF && len(e.Data) > 0 {
		e.Raw = append(e.Raw, '\n')
		return e, nil
	}
	return e, err
}

// appendEvent appends an event whose data is JSON. name may be empty.
func appendEvent(dst []byte, name string, data []byte) []byte {
	if name != "" {
		dst = append(append(append(dst, "event: "...), name...), '\n')
	}
	for line := range bytes.SplitSeq(data, []byte{'\n'}) {
		dst = append(append(append(dst, "data: "...), bytes.TrimSuffix(line, []byte{'\r'})...), '\n')
	}
	return append(dst, '\n')
}
