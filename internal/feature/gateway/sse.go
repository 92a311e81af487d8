package gateway

import (
	"bufio"
	"bytes"
	"io"

	"github.com/fastpaca/context-store/internal/upstream"
)

// event is a Server-Sent Event. A comment, which servers send to keep a connection open, has only
// raw.
type event struct {
	name string
	data []byte
	raw  []byte // as it came, with its blank line
}

// eventReader reads a stream of events. Lines end with LF or CRLF.
type eventReader struct {
	in        *bufio.Reader
	raw, data []byte
}

func newEventReader(body io.Reader) *eventReader { return &eventReader{in: bufio.NewReader(body)} }

// waiting reports whether the next event has arrived in full.
func (r *eventReader) waiting() bool {
	buffered, _ := r.in.Peek(r.in.Buffered())
	return bytes.Contains(buffered, []byte("\n\n"))
}

// next returns the next event, which is valid until the following call. At the end of the stream it
// returns io.EOF, or io.ErrUnexpectedEOF within a line.
func (r *eventReader) next() (e event, err error) {
	r.raw, r.data = r.raw[:0], r.data[:0]
	for {
		line, err := r.line()
		switch {
		case err == io.EOF && len(line) > 0:
			return e, io.ErrUnexpectedEOF
		case err == io.EOF && len(r.data) > 0: // some servers omit the last blank line
			r.raw = append(r.raw, '\n')
		case err != nil:
			return e, err
		}
		if len(line) == 0 {
			e.raw, e.data = r.raw, bytes.TrimSuffix(r.data, []byte{'\n'})
			return e, nil
		}
		name, value, _ := bytes.Cut(line, []byte{':'})
		switch value = bytes.TrimPrefix(value, []byte{' '}); string(name) {
		case "event":
			e.name = string(value)
		case "data":
			r.data = append(append(r.data, value...), '\n')
		}
	}
}

// line adds the next line to r.raw, and returns it without its end.
func (r *eventReader) line() ([]byte, error) {
	start := len(r.raw)
	for {
		piece, err := r.in.ReadSlice('\n')
		if r.raw = append(r.raw, piece...); len(r.raw) > upstream.ReplyMax {
			return nil, upstream.ErrTooLarge
		}
		if err != bufio.ErrBufferFull {
			return bytes.TrimRight(r.raw[start:], "\r\n"), err
		}
	}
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
