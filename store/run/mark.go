package run

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// MaxSteps and MaxBytes bound a run, which one response has to hold.
const (
	MaxSteps = 10_000
	MaxBytes = 128 << 20
)

// MaxMoved bounds the messages that a step moves.
const MaxMoved = 500

const (
	stepField   = "fastpaca_step"
	offsetField = "fastpaca_offset"
)

// Mark is the position of a step in its run.
type Mark struct {
	ID     string
	Step   uint64
	Offset uint64
}

// MarkOf returns the mark of a message; ok is false if the message is no step.
func MarkOf(message []byte) (m Mark, ok bool) {
	m, ok = leadingMark(message)
	if ok || !MayHaveSteps(message) {
		return m, ok
	}
	// A client that stores a step again may have sorted its fields, or added spaces.
	fields := jsonscan.ParseFields(message)
	step, err := strconv.ParseUint(string(fields.Get(stepField)), 10, 53)
	id := fields.Text("id")
	if err != nil || step >= MaxSteps || id == "" || fields.Text("role") != "assistant" {
		return Mark{}, false
	}
	return Mark{ID: id, Step: step, Offset: fields.Number(offsetField)}, true
}

// MarkInFields is MarkOf for a message without its braces. The mark is zero if it is no step.
func MarkInFields(fields []byte) Mark {
	if !MayHaveSteps(fields) {
		return Mark{}
	}
	m, _ := MarkOf(slices.Concat([]byte{'{'}, fields, []byte{'}'}))
	return m
}

// leadingMark reads only the first bytes of a stored message, where Mark.Attach puts the mark.
func leadingMark(stored []byte) (m Mark, ok bool) {
	_, rest := cutNumber(stored, `{"seq":`)
	m.Step, rest = cutNumber(rest, `"`+stepField+`":`)
	m.Offset, rest = cutNumber(rest, `"`+offsetField+`":`)
	rest, ok = bytes.CutPrefix(rest, []byte(`"role":"assistant","id":`))
	if !ok || m.Step >= MaxSteps || !bytes.HasPrefix(rest, []byte{'"'}) {
		return Mark{}, false
	}
	m.ID = jsonscan.String(rest[:jsonscan.StringEnd(rest, 0)])
	return m, m.ID != ""
}

// cutNumber reads prefix, a number and a comma. rest is nil if text begins otherwise.
func cutNumber(text []byte, prefix string) (n uint64, rest []byte) {
	text, ok := bytes.CutPrefix(text, []byte(prefix))
	if !ok {
		return 0, nil
	}
	digits, rest, _ := bytes.Cut(text, []byte{','})
	n, err := strconv.ParseUint(string(digits), 10, 53)
	if err != nil {
		return 0, nil
	}
	return n, rest
}

// MayHaveSteps reports whether any JSON may contain a step. It is much faster than parsing.
func MayHaveSteps(text []byte) bool { return bytes.Contains(text, []byte(stepField+`"`)) }

// AreOtherSteps reports whether two messages are steps with different numbers.
func AreOtherSteps(a, b []byte) bool {
	x, y := jsonscan.Lookup(a, stepField), jsonscan.Lookup(b, stepField)
	return x != nil && y != nil && !bytes.Equal(x, y)
}

// Follows reports whether m is a later step of the same reply. A rewrite may have left some out.
func (m Mark) Follows(earlier Mark) bool { return m.ID == earlier.ID && m.Step > earlier.Step }

// Next returns the mark of the step after m, which has size bytes.
func (m Mark) Next(size int) Mark {
	return Mark{ID: m.ID, Step: m.Step + 1, Offset: m.Offset + uint64(size)}
}

// Fits reports whether a step of size bytes at m keeps its run within the limits.
func (m Mark) Fits(size int) bool { return m.Step < MaxSteps && m.Offset+uint64(size) <= MaxBytes }

// Attach returns a reply with the mark. The reply must have parts.
func (m Mark) Attach(reply jsonscan.Fields) []byte {
	dst := fmt.Appendf(nil, `{%q:%d,%q:%d,"role":"assistant","id":`, stepField, m.Step, offsetField, m.Offset)
	dst = append(jsonscan.AppendQuoted(dst, m.ID), ',')
	others := reply.Without(stepField, offsetField, "role", "id").Encode()
	return append(dst, others[1:]...)
}

// Placeholder returns an empty step that keeps the place of the one with this mark.
func (m Mark) Placeholder() []byte {
	return m.Attach(jsonscan.ParseFields([]byte(`{"fastpaca_placeholder":true,"parts":[{"type":"step-start"}]}`)))
}
