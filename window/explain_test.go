package window

import (
	"sync"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// countedParts tells how often a selection has worked on the text of a part.
type countedParts struct{ calls int }

func (c *countedParts) PartTokens(m *message.Message, part int) int {
	c.calls++
	return byBytes{}.PartTokens(m, part)
}

func talkWithClearedRun(t *testing.T) *talk {
	k := newTalk(t, settings(1000, budgetPolicy(state.Retention{Results: 2})))
	k.addExchanges(60)
	k.append(5, `{"role":"user","content":"Task"}`)
	k.growRun(nil, loopOf(80, 400))
	return k
}

func TestExplanationRepeatsNoWork(t *testing.T) {
	for name, r := range map[string]Request{
		"record":  {Record: true},
		"explain": {Render: message.Options{Explain: true}},
		"gateway": {Render: message.Options{Gateway: true}},
	} {
		k := talkWithClearedRun(t)
		read := func() int {
			var w Window
			var counted countedParts
			r.Count = &counted
			require.NoError(t, w.Build(k.view(), nil, &r))
			require.Contains(t, string(w.AppendLeftOut(nil)), `"reason":"policy"`)
			return counted.calls
		}
		require.Positive(t, read(), name)
		require.Zero(t, read(), name)
	}
}

func TestConcurrentExplanations(t *testing.T) {
	v := talkWithClearedRun(t).view()
	explain := func(r Request) string {
		var w Window
		assert.NoError(t, w.Build(v, nil, &r))
		return string(w.AppendLeftOut(nil))
	}
	want := explain(Request{})
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 10 {
				assert.Equal(t, want, explain(Request{Record: true}))
			}
		})
	}
	readers.Wait()
}
