package message_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/internal/testkit/memfind"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestPlanKeepsNoQuotation(t *testing.T) {
	suite.Sequential(t)
	var r message.Renderer
	for _, o := range variants() {
		for seed, shape := range convtest.Shapes() {
			rng := rand.New(rand.NewPCG(uint64(seed), 9))
			all := store(convtest.Rich(rng, shape, 3))
			var plan message.Plan
			next := len(all) / 2
			window, at := all[:next], 0
			for step := range 8 {
				window = change(rng, window, all, &next)
				if step%2 == 0 || at > len(window) { // a quotation stays for the steps of a turn
					at = rng.IntN(len(window) + 1)
				}
				// A text as short as this one would be a literal of the plan.
				quotation := fmt.Appendf(nil, `{"role":"user","parts":[{"type":"text","text":"Biscuit %d"}]}`, step/2)
				o.Stable, o.StaleThinking.To, o.Cache = at, at, step%3 == 0
				render := func(plan *message.Plan) (string, int) {
					for i, m := range slices.Insert(slices.Clone(window), at, quotation) {
						r.Add(m)
						if i == at {
							r.MarkQuotation()
						}
					}
					out, result, err := r.Append(nil, o, plan)
					require.NoError(t, err)
					return string(out), result.Stable
				}
				want, wantStable := render(nil)
				got, gotStable := render(&plan)
				require.Equal(t, want, got, "%s, seed %d, step %d", o.Format, seed, step)
				require.Equal(t, wantStable, gotStable)
				require.False(t, memfind.Has(&plan, "Biscuit"), "%s, seed %d, step %d", o.Format, seed, step)
			}
		}
	}
}
