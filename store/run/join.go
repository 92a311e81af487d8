package run

import (
	"math"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// joiner makes one message of the steps of a run.
type joiner struct {
	parts  []byte // without brackets
	tokens uint64
	last   jsonscan.Fields
}

// add adds the next step. Only the last one has to stay valid until encode.
func (j *joiner) add(step jsonscan.Fields) {
	j.last = step
	j.tokens += step.Number("token_count")
	for _, part := range jsonscan.List(step.Get("parts")) {
		if len(j.parts) > 0 {
			j.parts = append(j.parts, ',')
		}
		j.parts = append(j.parts, part...)
	}
}

func (j *joiner) encode() []byte {
	whole := j.last.Without(stepField, offsetField)
	whole = whole.With("parts", slices.Concat([]byte{'['}, j.parts, []byte{']'}))
	if whole.Get("token_count") != nil { // a rendered message has none
		whole = whole.With("token_count", strconv.AppendUint(nil, min(j.tokens, math.MaxInt32), 10))
	}
	return whole.Encode()
}
