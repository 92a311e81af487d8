package ops

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"
)

const (
	// logLineMax bounds the fields of a line. Those beyond it are left out, and "truncated":true says so.
	logLineMax = 8 << 10
	// logValueMax bounds one string value.
	logValueMax = 4 << 10
)

// LogLine is one line under construction, from Logger.Line to Send. It belongs to one goroutine and may not be
// used after Send. Building and sending a line allocates nothing in steady state.
type LogLine zerolog.Event

func (e *LogLine) event() *zerolog.Event { return (*zerolog.Event)(e) }

// Str adds a string.
func (e *LogLine) Str(key, v string) *LogLine {
	return (*LogLine)(e.event().Str(key, v[:min(len(v), logValueMax)]))
}

// Bytes adds a string given as bytes; v is copied.
func (e *LogLine) Bytes(key string, v []byte) *LogLine {
	return (*LogLine)(e.event().Bytes(key, v[:min(len(v), logValueMax)]))
}

// Uint adds a number.
func (e *LogLine) Uint(key string, v uint64) *LogLine { return (*LogLine)(e.event().Uint64(key, v)) }

// Int adds a number.
func (e *LogLine) Int(key string, v int64) *LogLine { return (*LogLine)(e.event().Int64(key, v)) }

// Bool adds true or false.
func (e *LogLine) Bool(key string, v bool) *LogLine { return (*LogLine)(e.event().Bool(key, v)) }

// Dur adds a duration as milliseconds with three decimals; name the key ..._ms.
func (e *LogLine) Dur(key string, d time.Duration) *LogLine {
	var room [24]byte
	return (*LogLine)(e.event().RawJSON(key, strconv.AppendFloat(room[:0], float64(d)/1e6, 'f', 3, 64)))
}

// Err adds "error", if there is one.
func (e *LogLine) Err(err error) *LogLine {
	if e == nil || err == nil {
		return e
	}
	return e.Str("error", err.Error())
}

// Send ends the line with its message and hands it over. It never blocks: with the queue full the line is
// dropped and counted.
func (e *LogLine) Send(msg string) { e.event().Str("msg", msg).Send() }

func (e *LogLine) any(key string, v any) {
	switch v := v.(type) {
	case string:
		e.Str(key, v)
	case []byte:
		e.Bytes(key, v)
	case int:
		e.Int(key, int64(v))
	case int64:
		e.Int(key, v)
	case uint32:
		e.Uint(key, uint64(v))
	case uint64:
		e.Uint(key, v)
	case bool:
		e.Bool(key, v)
	case time.Duration:
		e.Dur(key, v)
	case nil:
	case error:
		e.Str(key, v.Error())
	default:
		e.Str(key, fmt.Sprint(v))
	}
}

// lineSeparators escapes the characters that JSON allows, but at which a log viewer may begin a line.
// A client could forge one with them.
var lineSeparators = strings.NewReplacer("\u2028", `\u2028`, "\u2029", `\u2029`)

// boundedLines receives one line in each write, and queues it within the bounds of a line.
type boundedLines struct{ queue *lineQueue }

func (b boundedLines) Write(p []byte) (int, error) {
	line := p
	if bytes.IndexByte(line, "\u2028"[0]) >= 0 { // both separators begin with this byte
		line = []byte(lineSeparators.Replace(string(line)))
	}
	if len(line) > logLineMax {
		line = truncate(line)
	}
	b.queue.add(line)
	return len(p), nil
}

// truncate returns a line without the fields that overrun logLineMax. Its last field, the message, stays.
func truncate(line []byte) []byte {
	// The line is zerolog's JSON, so decoding cannot fail.
	d := json.NewDecoder(bytes.NewReader(line))
	_, _ = d.Token()
	kept, mark := []byte("{"), ""
	for d.More() {
		from := d.InputOffset()
		_, _ = d.Token()
		_ = d.Decode(new(json.RawMessage))
		field := line[from:d.InputOffset()] // with the comma before it
		switch {
		case !d.More():
			kept = append(kept, mark...)
			kept = append(kept, field...)
		case len(kept)+len(field) <= logLineMax:
			kept = append(kept, field...)
		default:
			mark = `,"truncated":true`
		}
	}
	return append(kept, "}\n"...)
}
