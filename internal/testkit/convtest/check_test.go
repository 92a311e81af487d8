package convtest

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// The checker finds each kind of window that a provider refuses.
func TestCheckFinds(t *testing.T) {
	log := []string{
		`{"role":"user","content":"Look."}`,
		`{"type":"reasoning","summary":[]}`,
		`{"type":"function_call","call_id":"c1"}`,
		`{"type":"function_call_output","call_id":"c1"}`,
		`{"role":"assistant","content":""}`,
		`{"role":"user","content":"And?"}`,
	}
	window := func(seqs ...int) (out []string) {
		for _, seq := range seqs {
			out = append(out, fmt.Sprintf(`{"seq":%d,%s`, seq, log[seq-1][1:]))
		}
		return out
	}
	for _, good := range [][]int{{1, 2, 3, 4, 6}, {1, 2, 3}, {1, 2}, {1, 6}, {6}, nil} {
		require.NoError(t, Check("responses", log, window(good...)), "%v", good)
	}
	for want, bad := range map[string][]int{
		"whose call is not before it":     {1, 4, 6},
		"before the results of [c1]":      {1, 2, 3, 6},
		"reasoning 2 is followed by 6":    {1, 2, 6},
		"message 3 lacks its reasoning 2": {1, 3, 4, 6},
		"message 5 has an empty text":     {1, 5, 6},
		"message 1 behind 6":              {6, 1},
	} {
		require.ErrorContains(t, Check("responses", log, window(bad...)), want)
	}
	require.Error(t, BeginsWithUser(window(2, 3, 4, 6)))
	require.NoError(t, BeginsWithUser(window(2, 3, 4)))
	newest, user := Newest(log[:5])
	require.Equal(t, [2]int{4, 1}, [2]int{newest, user})
}

// Whole conversations of every shape break rules only where New gives up calls and has empty
// answers.
func TestNewIsUnderstood(t *testing.T) {
	for _, shape := range Shapes() {
		good := 0
		for seed := range uint64(100) {
			log := New(rand.New(rand.NewPCG(seed, 1)), shape, 1)
			var window []string
			for i, m := range log {
				window = append(window, fmt.Sprintf(`{"seq":%d,%s`, i+1, m[1:]))
			}
			if Check(shape, log, window) == nil {
				good++
			}
		}
		require.Greater(t, good, 70, shape)
	}
}
