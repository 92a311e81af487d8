package legacy

import (
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

func TestEndlessSelectionPanics(t *testing.T) {
	var s Selection
	s.LimitWork(1000)
	head := &ring.Head{Msgs: []ring.HeadMsg{{JSON: []byte(`{"role":"user","content":"a"}`), Tokens: 1}}}
	s.open(ring.NewSpan(&ring.Tail{}, ring.Window{LiveFrom: 1, Head: head}))
	for name, step := range map[string]func(){
		"look":  func() { s.look(0) },
		"facts": func() { s.facts(0) },
		"sum":   func() { s.sum(0, 1) },
	} {
		s.open(s.s)
		require.NotPanics(t, step, "%s: each selection counts from zero", name)
		limit := 1000 + workPerByte*uint64(len(head.Msgs[0].JSON))
		require.PanicsWithError(t, (&RunawayError{Limit: limit}).Error(), func() {
			for range 2000 {
				step()
			}
		}, name)
	}
}
