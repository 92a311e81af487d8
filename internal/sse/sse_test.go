package sse

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestReader(t *testing.T) {
	blocks := []Event{
		{ID: "1", Data: []byte("a\n\n b"), HasData: true, Raw: []byte("\ufeffdata: a\ndata\ndata:  b\r\nid: 1\r\n\r\n")},
		{ID: "1", Name: "x", Data: []byte{}, Raw: []byte(": comment\nevent: x\n\n")},
		{ID: "1", Data: []byte("c"), HasData: true, Raw: []byte("data:c\rid: \x00\r\r")},
	}
	stream := ""
	for _, e := range blocks {
		stream += string(e.Raw)
	}
	r := NewReader(strings.NewReader(stream+"data: cut\n"), 100)
	for _, want := range blocks {
		got, err := r.Next()
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	last, err := r.Next()
	require.Equal(t, io.EOF, err)
	require.Equal(t, "cut", string(last.Data))

	_, err = NewReader(strings.NewReader("data: a\ndata: cu"), 100).Next()
	require.Equal(t, io.ErrUnexpectedEOF, err)
	_, err = NewReader(strings.NewReader("data: 12345\ndata: 12345\n\n"), 24).Next()
	require.Equal(t, ErrTooLong, err)
}

// slowEvents reads a whole stream by the words of the standard, line by line.
func slowEvents(text string) (events []string) {
	text = strings.TrimPrefix(text, "\ufeff")
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	lines := strings.Split(text, "\n")
	var data []string
	id := ""
	for _, line := range lines[:len(lines)-1] { // the last one has no end
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case line == "" && data != nil:
			events = append(events, id+"|"+strings.Join(data, "\n"))
			data = nil
		case name == "data":
			data = append(data, value)
		case name == "id" && !strings.Contains(value, "\x00"):
			id = value
		}
	}
	return events
}

// FuzzReader compares the reader with slowEvents, for whole streams and byte by byte.
func FuzzReader(f *testing.F) {
	f.Add("retry: 1000\n: fastpaca stream\ndata: {\"type\":\"context\",\"version\":5}\nid: 5\n\n")
	f.Add("\ufeffdata\rdata: a\r\n\r\nid\n\ndata:x\n")
	f.Add("\r\n\n\rdata:\n\r")
	f.Add("data: a\r\n\r\ndata: b\r\n\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			r := NewReader(in, len(text))
			var events []string
			var raw []byte
			e, err := r.Next()
			for ; err == nil; e, err = r.Next() {
				raw = append(raw, e.Raw...)
				if e.HasData {
					events = append(events, e.ID+"|"+string(e.Data))
				}
			}
			require.Equal(t, slowEvents(text), events)
			if err != io.ErrUnexpectedEOF {
				require.Equal(t, io.EOF, err)
				require.Equal(t, text, string(raw)+string(e.Raw), "a proxy passes on every byte")
			}
		}
	})
}
