package transfer

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/fastpaca/context-store/internal/utf"
)

// An export is a file of lines, each a JSON object (NDJSON), in this order:
//
//	{"type":"fastpaca-export","version":1}                         first
//	{"type":"context","context":{"id":"a","last_seq":2,...}}       then its messages 1..last_seq:
//	{"type":"message","context_id":"a","message":{"seq":1,...}}    byte for byte
//	{"type":"message","context_id":"a","message":{"seq":2,...}}
//	{"type":"cursor","cursor":"AQcDAAAA"}                          all before it are above
//	{"type":"end","contexts":1,"messages":2}                       last, if it is complete
//
// Where contexts were chosen, the first line has "only":["a","b"] or "metadata":{"user":"u7"}.
// Messages stand byte for byte as GET .../messages gives them.
//
// The context of a history that was edited has a member "edits", as GET /v1/contexts/a?edits=true
// answers it. An import that does not know the member brings all messages back as they were
// appended, also those that were replaced or removed. Likewise it has "summary" and "usage", as
// GET /v1/contexts/a?state=true returns them, which older imports ignore.
//
// A message or context whose JSON has line breaks between its members, as clients may send it,
// cannot be part of a line as it is. It stands as a string, "message_text" in place of "message" or
// "context_text" in place of "context", whose value is the text, byte for byte. Lines of an unknown
// type are for later versions to add, and skipped; anything else that changes is a new version.
const (
	exportType    = "fastpaca-export"
	exportVersion = 1
	// lineMax bounds a line: a message of the largest body that a node can be told to take (16
	// MiB), escaped at its worst.
	lineMax = 128 << 20
	// sniffBytes is how much of a file decides whether it is an export.
	sniffBytes = 4096
)

// line is any line of an export.
type line struct {
	Type        string
	Version     int
	Only        []string
	Metadata    map[string]string
	Context     json.RawMessage
	ContextText *string         `json:"context_text"`
	ContextID   string          `json:"context_id"`
	Message     json.RawMessage // raw bytes, as is Context
	MessageText *string         `json:"message_text"`
	Cursor      string
	Contexts    uint64
	Messages    uint64
	Missing     []uint32 `json:"missing_shards"`
}

// contextEntry is a context as a node describes it, as far as a transfer needs to know; the rest
// passes through.
type contextEntry struct {
	raw          json.RawMessage
	ID           string          `json:"id"`
	Status       string          `json:"status"`
	LastSeq      uint64          `json:"last_seq"`
	TokenBudget  json.RawMessage `json:"token_budget"`
	TriggerRatio json.RawMessage `json:"trigger_ratio"`
	Policy       json.RawMessage `json:"policy"`
	Estimator    json.RawMessage `json:"token_estimator"`
	TTL          json.RawMessage `json:"ttl_seconds"`
	Metadata     json.RawMessage `json:"metadata"`
	CreatedAt    string          `json:"created_at"`
	UpdatedAt    string          `json:"updated_at"`
	// Version and MetadataVersion count the writes in one store.
	Version         uint64 `json:"version"`
	MetadataVersion uint64 `json:"metadata_version"`
	// LastMessageAt is missing in other programs' files and before 0.13. The messages' times then decide.
	LastMessageAt string `json:"last_message_at"`
	// Incarnation is set if the request was for it, and the node is new enough.
	Incarnation string `json:"incarnation"`
	// Restored says that the store has taken a deletion back. It comes with Incarnation.
	Restored bool `json:"restored"`
	// Edited says that messages were replaced or removed, and Edits which.
	Edited bool            `json:"edited"`
	Edits  json.RawMessage `json:"edits"`
	// Defaults is missing in a context that has not adopted the current ones.
	Defaults string `json:"defaults"`
	// Summary and Usage are the state of the window that no log has.
	Summary json.RawMessage `json:"summary"`
	Usage   json.RawMessage `json:"usage"`
	// Tally says where the policy has cut. Only the store reads it.
	Tally json.RawMessage `json:"tally"`
	// Counting says which messages an earlier estimator has counted. Only the store reads it.
	Counting json.RawMessage `json:"counting"`
	// RenewedAt is the start of the TTL, where that is after UpdatedAt.
	RenewedAt string `json:"ttl_renewed_at"`
	// PurgedIDs are hashes of the ids of purged messages, which an upsert must not bring back.
	PurgedIDs json.RawMessage `json:"purged_ids"`
}

func (c *contextEntry) tombstoned() bool { return c.Status == "tombstoned" }

// parseContext keeps raw.
func parseContext(raw json.RawMessage) (*contextEntry, error) {
	c := &contextEntry{raw: raw}
	if err := json.Unmarshal(raw, c); err != nil {
		return nil, fmt.Errorf("a context cannot be read: %w", err)
	}
	if c.ID == "" {
		return nil, errors.New("a context has no id")
	}
	return c, nil
}

// parseLine reads one line, without its line feed. Nothing of b is kept.
func parseLine(b []byte) (*line, error) {
	l := &line{}
	if err := json.Unmarshal(b, l); err != nil {
		return nil, fmt.Errorf("it is not a JSON record of an export: %w", err)
	}
	if l.ContextText != nil {
		l.Context = json.RawMessage(*l.ContextText)
	}
	if l.MessageText != nil {
		l.Message = json.RawMessage(*l.MessageText)
	}
	switch {
	case l.Type == "":
		return nil, errors.New(`it has no "type"`)
	case l.Type == "context" && l.Context == nil, l.Type == "message" && l.Message == nil:
		return nil, fmt.Errorf("a line of type %s lacks its %s", l.Type, l.Type)
	}
	return l, nil
}

// seqOf reads a message's seq. Those that a node gave out begin with it.
func seqOf(message []byte) (uint64, error) {
	if rest, ok := bytes.CutPrefix(message, []byte(`{"seq":`)); ok {
		if end := bytes.IndexByte(rest, ','); end > 0 {
			if seq, err := strconv.ParseUint(string(rest[:end]), 10, 64); err == nil {
				return seq, nil
			}
		}
	}
	var m struct{ Seq uint64 }
	if err := json.Unmarshal(message, &m); err != nil || m.Seq == 0 {
		return 0, errors.New("a message has no seq")
	}
	return m.Seq, nil
}

// messagePrefix is how exports begin the lines that nearly all lines are.
const messagePrefix = `{"type":"message",`

func appendHeaderLine(dst []byte, s selection) []byte {
	dst = append(dst, `{"type":"`+exportType+`","version":`...)
	dst = strconv.AppendInt(dst, exportVersion, 10)
	if s.only != nil {
		dst = append(dst, `,"only":`...)
		dst = appendJSON(dst, s.only)
	}
	if s.metadata != nil {
		dst = append(dst, `,"metadata":`...)
		dst = appendJSON(dst, s.metadata)
	}
	return append(dst, "}\n"...)
}

func appendContextLine(dst []byte, c *contextEntry) []byte {
	return append(appendRaw(append(dst, `{"type":"context",`...), "context", c.raw), "}\n"...)
}

func appendMessageLine(dst []byte, id string, message []byte) []byte {
	dst = append(dst, messagePrefix+`"context_id":`...)
	dst = append(appendJSON(dst, id), ',')
	return append(appendRaw(dst, "message", message), "}\n"...)
}

// lostFields marks the placeholder of a lost message.
const lostFields = `"role":"user","content":"","erased":true,"lost":true`

// appendLost appends the placeholder of a message that a store has lost. It has the form of a
// purged message, which every import accepts.
func appendLost(dst []byte, seq uint64, insertedAt string) []byte {
	return fmt.Appendf(dst, `{"seq":%d,%s,"token_count":0,"metadata":{},"inserted_at":%q}`, seq, lostFields, insertedAt)
}

func appendCursorLine(dst []byte, cursor string) []byte {
	return append(appendJSON(append(dst, `{"type":"cursor","cursor":`...), cursor), "}\n"...)
}

func appendEndLine(dst []byte, contexts, messages uint64, missingShards ...uint32) []byte {
	dst = fmt.Appendf(dst, `{"type":"end","contexts":%d,"messages":%d`, contexts, messages)
	if len(missingShards) > 0 {
		dst = appendJSON(append(dst, `,"missing_shards":`...), missingShards)
	}
	return append(dst, "}\n"...)
}

// appendRaw appends a member with JSON text as it is, or as a string where it would break the line.
func appendRaw(dst []byte, name string, raw []byte) []byte {
	if !bytes.ContainsAny(raw, "\n\r") {
		return append(append(append(append(dst, '"'), name...), `":`...), raw...)
	}
	return appendJSON(append(append(append(dst, '"'), name...), `_text":`...), string(raw))
}

// appendJSON appends strings, alone or in a collection. A node has checked that they are UTF-8.
func appendJSON(dst []byte, v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("fastpaca: a string cannot be written as JSON; this is a bug, please report it: " + err.Error())
	}
	return append(dst, b...)
}

// lineReader reads lines, however long, and counts.
type lineReader struct {
	r      *bufio.Reader
	long   []byte // a line that does not fit into r
	number int    // of the line read last, from 1
	offset int64  // behind it
	torn   []byte // text behind the last line feed; set by next at the end
}

func newLineReader(r io.Reader) *lineReader { return &lineReader{r: bufio.NewReaderSize(r, 1<<20)} }

// next returns the next line that is not empty, without its line feed, valid until the next call.
// io.EOF: there is none. io.ErrUnexpectedEOF: the last one has no line feed, and is not to be
// believed.
func (l *lineReader) next() ([]byte, error) {
	for {
		first := l.offset == 0
		b, err := l.line()
		if first {
			b = utf.CutMark(b)
		}
		switch {
		case err == nil && len(bytes.TrimLeft(b, " \t\r")) == 0:
			continue
		case errors.Is(err, io.EOF) && len(b) > 0:
			l.torn = b
			return nil, io.ErrUnexpectedEOF
		}
		return b, err
	}
}

// line returns the next line without its line feed, or what stands behind the last line feed and
// io.EOF.
func (l *lineReader) line() ([]byte, error) {
	b, err := l.r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		l.long = l.long[:0]
		for errors.Is(err, bufio.ErrBufferFull) {
			if l.long = append(l.long, b...); len(l.long) > lineMax {
				return nil, fmt.Errorf("line %d is longer than %d MiB", l.number+1, lineMax>>20)
			}
			b, err = l.r.ReadSlice('\n')
		}
		l.long = append(l.long, b...)
		b = l.long
	}
	if err == nil {
		l.number++
		l.offset += int64(len(b))
		b = b[:len(b)-1]
	}
	return b, err
}

// fragment says whether the only line that there is, torn, is the beginning of want, or want that
// of the line.
func (l *lineReader) fragment(want []byte) bool {
	return bytes.HasPrefix(want, l.torn) || bytes.HasPrefix(l.torn, want)
}

// wrong says where a line is wrong.
func (l *lineReader) wrong(err error) error { return fmt.Errorf("line %d: %w", l.number, err) }

// errNoExport: what is there is something else.
var errNoExport = fmt.Errorf("the first line is not that of an export (%q)", `{"type":"`+exportType+`",...}`)

// isExport reports whether the file begins like an export. It is also true of gzip, for which
// header has advice.
func (l *lineReader) isExport() bool {
	head, _ := l.r.Peek(sniffBytes) // an error comes again
	if bytes.HasPrefix(head, []byte("\x1f\x8b")) {
		return true
	}
	if utf.Wide(head) != "" {
		head = bytes.TrimLeft(bytes.ReplaceAll(head, []byte{0}, nil), "\xff\xfe")
	}
	first, _, _ := bytes.Cut(bytes.TrimSpace(utf.CutMark(head)), []byte{'\n'})
	if h, err := parseLine(first); err == nil {
		return h.Type == exportType
	}
	want := []byte(`{"type":"` + exportType + `"`)
	return bytes.HasPrefix(first, want) || len(first) > 1 && bytes.HasPrefix(want, first)
}

// header reads the first line.
func (l *lineReader) header() (*line, error) {
	b, err := l.next()
	begin := b
	if errors.Is(err, io.ErrUnexpectedEOF) {
		begin = l.torn
	}
	if encoding := utf.Wide(begin); encoding != "" {
		return nil, fmt.Errorf("the file is %s text, as PowerShell's > writes it; export again with -o FILE, or convert the file to UTF-8", encoding)
	}
	if bytes.HasPrefix(begin, []byte("\x1f\x8b")) {
		return nil, errors.New("the file is compressed; unpack it with gunzip first")
	}
	if errors.Is(err, io.EOF) && l.offset > 0 {
		return nil, errNoExport
	}
	if err != nil {
		return nil, err
	}
	h, err := parseLine(b)
	switch {
	case err != nil || h.Type != exportType:
		return nil, errNoExport
	case h.Version != exportVersion:
		return nil, fmt.Errorf("the export has version %d, and this fastpaca knows version %d; use the one that wrote it, or a later one", h.Version, exportVersion)
	}
	return h, nil
}
