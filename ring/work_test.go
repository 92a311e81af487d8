package ring

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEndlessSelectionPanics(t *testing.T) {
	var s Selection
	s.LimitWork(1000)
	head := &Head{Msgs: []HeadMsg{{JSON: []byte(`{"role":"user","content":"a"}`), Tokens: 1}}}
	s.open(newSpan(&Tail{}, Window{LiveFrom: 1, Head: head}))
	for name, step := range map[string]func(){
		"look":  func() { s.look(0) },
		"facts": func() { s.facts(0) },
		"sum":   func() { s.sum(0, 1) },
	} {
		s.open(s.s)
		require.NotPanics(t, step, "%s: each selection counts from zero", name)
		require.PanicsWithError(t, (&RunawayError{Limit: 1000 + workPerMessage}).Error(), func() {
			for range 2000 {
				step()
			}
		}, name)
	}
}
