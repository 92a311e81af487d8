package window

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/shard/state"
)

// Readers with and without explanations take turns, between edits, purges, summaries and new settings.
// A replica without a cache must give the same responses.
func TestPlansChangeNoExplanation(t *testing.T) {
	shapes, formats, policies := convtest.Shapes(), message.Formats(), memoPolicies()
	for seed := range seeds(12) {
		rng := rand.New(rand.NewPCG(seed, 40))
		anySettings := func() state.Put { return settings(300+rng.Uint64N(900), policies[rng.IntN(len(policies))]) }
		shape, readers := shapes[rng.IntN(len(shapes))], rng.Perm(len(formats))[:2]
		k := &editor{rng: rng, talk: newTalk(t, anySettings())}
		cold, applied := state.NewMachine(0), 0
		for i := range 40 {
			k.step(convtest.Rich(rng, shape, 1))
			switch rng.IntN(12) {
			case 0:
				k.put(anySettings())
			case 1:
				k.summarize(1+rng.Uint64N(k.view().Last), toldSummary)
			}
			for ; applied < len(k.log); applied++ {
				require.NoError(t, cold.Apply(uint64(applied+1), k.log[applied], new(state.Result)))
			}
			var uncached state.View
			cold.Lookup(talkID).View(&uncached)
			for range 3 {
				r := Request{KeepOpenCalls: rng.IntN(2) == 0}
				r.Render = message.Options{Format: formats[readers[rng.IntN(2)]], Explain: rng.IntN(3) > 0}
				var want, got Window
				require.NoError(t, want.Build(&uncached, k.history(new(int)), &r))
				require.NoError(t, got.Build(k.view(), k.history(new(int)), &r))
				require.Equal(t, response(&want), response(&got), "seed %d, step %d", seed, i)
			}
		}
	}
}
