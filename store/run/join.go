package run

import (
	"math"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// appendJoined appends the steps of a run as one message. earlier returns the count steps before the
// last one, each valid until its next call. It copies each part once.
func appendJoined(dst, last []byte, count int, earlier func(i int) ([]byte, error)) ([]byte, error) {
	fields := jsonscan.ParseFields(last).Without(stepField, offsetField)
	// The sum of the tokens is known only after the parts.
	at := slices.IndexFunc(fields, func(f jsonscan.Field) bool { return f.Name == "parts" || f.Name == "token_count" })
	if at < 0 {
		at = len(fields)
	}
	dst = append(appendFields(append(dst, '{'), fields[:at]), `"parts":[`...)
	tokens := fields.Number("token_count")
	for i := range count {
		text, err := earlier(i)
		if err != nil {
			return nil, err
		}
		step := jsonscan.ParseFields(text)
		tokens += step.Number("token_count")
		dst = appendParts(dst, step)
	}
	dst = append(endList(appendParts(dst, fields), ']'), ',')
	rest := fields[at:].Without("parts")
	if rest.Get("token_count") != nil { // a rendered message has none
		rest = rest.With("token_count", strconv.AppendUint(nil, min(tokens, math.MaxInt32), 10))
	}
	return endList(appendFields(dst, rest), '}'), nil
}

// appendFields appends fields, each with a comma.
func appendFields(dst []byte, fields jsonscan.Fields) []byte {
	for _, f := range fields {
		dst = append(jsonscan.AppendQuoted(dst, f.Name), ':')
		dst = append(append(dst, f.Value...), ',')
	}
	return dst
}

// appendParts appends the parts of a step, each with a comma.
func appendParts(dst []byte, step jsonscan.Fields) []byte {
	for _, part := range jsonscan.List(step.Get("parts")) {
		dst = append(append(dst, part...), ',')
	}
	return dst
}

// endList closes an array or object whose elements each have a comma.
func endList(dst []byte, bracket byte) []byte {
	if dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, bracket)
}
