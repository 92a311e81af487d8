package legacy

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fastpaca/context-store/internal/convtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// TestKeepBreaksNoRule is TestSelectBreaksNoRule for state machine version 3 and its settings.
func TestKeepBreaksNoRule(t *testing.T) {
	for _, shape := range convtest.Shapes() {
		for seed := range uint64(4) {
			rng := rand.New(rand.NewPCG(seed, 19))
			msgs := convtest.Rich(rng, shape, 2+rng.IntN(2))
			msgs = msgs[:len(msgs)-rng.IntN(len(msgs)/2)]
			var l ring.Log[ext]
			talk(t, &l, msgs, seed%3 > 0, func() uint32 { return 1 + rng.Uint32N(4) + 14*(rng.Uint32N(4)/3) })
			var v ring.View[ext]
			l.View(&v)
			o := Options{Keep: true, Origin: 1, Retention: []Retention{{}, {First: 1}, {MaxResult: 13}, {Results: 2}}[seed%4]}
			if shape == "gemini" { // convtest pairs its results by their outputs
				o.MaxResult, o.Results = 0, 0
			}
			var s Selection
			s.Use(o)
			for ceiling := uint64(1); ceiling <= l.Cum()+1; ceiling++ {
				Select(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, ceiling, &s)
				what := fmt.Sprintf("%s, seed %d, ceiling %d", shape, seed, ceiling)
				checkSelection(t, what, shape, msgs, &s, ceiling)
				checkQuestions(t, what, &s)
			}
		}
	}
}

// checkQuestions demands that each message of the model is served with the question it answers.
func checkQuestions(t *testing.T, what string, s *Selection) {
	for pos, question := s.fixed, -1; pos < s.s.Len(); pos++ {
		if s.begins(pos) {
			question = pos
		}
		require.False(t, s.served(pos) && question >= 0 && !s.served(question), "%s: %d without %d", what, pos+1, question+1)
	}
}

// BenchmarkSelectAgent compares both state machine versions on a long history of an agent.
func BenchmarkSelectAgent(b *testing.B) {
	for _, tasks := range []int{1000, 10_000} {
		var l ring.Log[ext]
		var s Selection
		s.Use(Options{Keep: true})
		for i := range 8 * tasks {
			json := [...]string{
				`{"seq":1,"role":"user","content":"Task"}`, `{"seq":1,"role":"assistant","tool_calls":[{"id":"c"}]}`,
				`{"seq":1,"role":"tool","tool_call_id":"c","content":"7"}`, `{"seq":1,"role":"assistant","content":"Done"}`,
			}[[...]int{0, 1, 2, 1, 2, 1, 2, 3}[i%8]]
			m := s.Described(ring.HeadMsg{JSON: []byte(json)})
			l.Append(m.JSON, m.Aux, ring.Meta{Tokens: 100, Flags: m.Flags, Version: 1})
		}
		l.SealVersion(1, l.Cum(), false)
		l.Publish(ring.Header{Version: 1, LiveFrom: 1, Used: l.Cum()}, nil)
		var v ring.View[ext]
		l.View(&v)
		for _, ceiling := range []uint64{8000, 100_000} {
			for _, keep := range []bool{false, true} {
				b.Run(fmt.Sprintf("tasks=%d/ceiling=%d/version3=%t", tasks, ceiling, keep), func(b *testing.B) {
					s.Use(Options{Keep: keep})
					for b.Loop() {
						Select(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, ceiling, &s)
					}
				})
			}
		}
	}
}
