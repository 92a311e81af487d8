package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/stretchr/testify/require"
)

// unusualPut returns the command for generated settings.
func unusualPut(s unusual.Settings) Put {
	c := s.Policy.Config
	p := Policy{
		Limit: uint32(c.Limit), SkipKinds: c.SkipKinds, Summarize: s.Policy.Strategy == SummarizeName,
		Retention: Retention{First: uint32(c.KeepFirst), MaxResult: uint32(c.MaxResultTokens)},
	}
	p.Strategy, _ = ParseStrategy(s.Policy.Strategy)
	if p.Summarize || p.Strategy == Budget {
		p.Strategy, p.Limit = Budget, DefaultKeepPPB
	}
	if keep, err := c.Keep.Float64(); err == nil {
		p.Limit = uint32(max(keep*RatioOne, 1))
	}
	if c.KeepResults != nil {
		p.Results = uint32(*c.KeepResults) + 1
	}
	return Put{ID: talkID, HasBudget: true, TokenBudget: uint64(s.TokenBudget), HasPolicy: true, Policy: p}
}

// TestUnusualInputAgainstModel is TestEditsBreakNoRule with messages, counts and settings that no
// chat would send. The history and the events must follow the model, a window may show only live
// messages, and the state must not depend on restarts.
func TestUnusualInputAgainstModel(t *testing.T) {
	suite.Sequential(t)
	for seed := range uint64(rounds(150)) {
		rng := rand.New(rand.NewPCG(seed, 45))
		g := unusual.New(rng, string(talkID))
		k := &editor{rng: rng, talk: newTalk(t, unusualPut(g.Settings()))}
		k.counts = func() uint32 {
			tokens, _ := g.Tokens()
			return tokens
		}
		for i := range 40 {
			what := fmt.Sprintf("seed %d, step %d", seed, i)
			k.m.LimitWork(1 << 20)
			k.step([]string{g.Body(), g.Body(), g.Body()}[:1+rng.IntN(3)])
			k.look(what)
			switch rng.IntN(12) {
			case 0:
				require.Equal(t, CodeOK, k.apply(EncodePut(nil, new(unusualPut(g.Settings())))).Code, what)
			case 1:
				k.summarize(1+rng.Uint64N(k.view().Last), g.Body())
			case 2:
				require.Equal(t, CodeOK, k.replace(BeginCompact, AppendHeader{}, []string{g.Body()}[rng.IntN(2):]...).Code, what)
			case 3:
				used, input := g.Usage()
				k.apply(EncodeReportUsage(nil, talkID, uint64(used), uint64(input)))
			case 4:
				k.reload()
			}
			k.look(what)
		}
		k.same()
	}
}
