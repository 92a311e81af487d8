package window

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// addRun appends so many tool steps of a shape at once.
func (k *talk) addRun(shape string, steps int) {
	var msgs []string
	for i := range steps {
		msgs = append(msgs, toolStep{id: len(k.msgs) + i, results: []int{200}}.messages(shape)...)
	}
	for batch := range slices.Chunk(msgs, 500) {
		k.append(40, batch...)
	}
}

// TestDistantDialogue has runs that are longer than the reach, and edits of the dialogue before them.
// A replica with a warm memo must serve what a restored one does, and what the policy manual selects
// from the whole history.
func TestDistantDialogue(t *testing.T) {
	loads := 0
	for seed := range seeds(7) {
		rng := rand.New(rand.NewPCG(seed, 87))
		retention := []state.Retention{{}, {First: 1}, {MaxResult: 20}, {Results: 2}}[seed%4]
		k := &editor{rng: rand.New(rand.NewPCG(seed, 1)), talk: newTalk(t, settings(1000, budgetPolicy(retention)))}
		whole := &editor{rng: rand.New(rand.NewPCG(seed, 1)), talk: newTalk(t, settings(1000, state.Policy{Strategy: state.Manual, Retention: retention}))}
		var said []uint64
		say := func(r role) {
			tokens := uint32(anySize(rng, 1000, 0.1))
			whole.append(tokens, r.json(0))
			said = append(said, k.append(tokens, r.json(0)).FirstSeq)
		}
		compare := func(what string) {
			for _, ceiling := range []uint64{0, 300 + rng.Uint64N(2000)} {
				require.Equal(t, whole.seqsAt(ceiling), k.seqsAt(ceiling), "%s, ceiling %d", what, ceiling)
			}
		}
		for turn := range 8 {
			what := fmt.Sprintf("seed %d, turn %d", seed, turn)
			say(asQuestion)
			steps := []int{0, 3, 300}[rng.IntN(3)]
			k.addRun(separateShapes[seed%7], steps)
			whole.addRun(separateShapes[seed%7], steps)
			compare(what)
			if rng.IntN(4) > 0 { // otherwise the run was stopped
				say(asReply)
			}
			at := rng.IntN(len(said))
			seq := said[at]
			switch rng.IntN(6) {
			case 0:
				whole.edit(state.Edit{Replaces: []uint64{seq}}, asQuestion.json(0))
				said[at] = k.edit(state.Edit{Replaces: []uint64{seq}}, asQuestion.json(0)).FirstSeq
			case 1:
				whole.edit(state.Edit{Removed: []uint64{seq}})
				k.edit(state.Edit{Removed: []uint64{seq}})
				said = slices.Delete(said, at, at+1)
			case 2:
				if len(said) < 6 {
					break // only manual would keep the copy of a running question for good
				}
				whole.summarize(said[0], toldSummary)
				k.summarize(said[0], toldSummary)
			}
			compare(what)
		}
		loads += k.requireSameWindows(k.from(k.view().LiveFrom), fmt.Sprint("seed ", seed), 0)
	}
	require.Greater(t, loads, ring.ReachMessages*int(seeds(7)))
}

// TestHistoryIsWalkedOnce runs an agent on a replica that keeps as few messages in memory as it may.
func TestHistoryIsWalkedOnce(t *testing.T) {
	k := &editor{rng: rand.New(rand.NewPCG(1, 87)), talk: newTalk(t, settings(1000, budgetPolicy(state.Retention{})))}
	k.m.KeepTail(1)
	stored := [][]byte{nil}
	read := func() (body string, loads int) {
		for v := k.view(); uint64(len(stored)) <= v.Last; {
			stored = append(stored, slices.Clone(v.HeadMsg(uint64(len(stored))).JSON))
		}
		if spill := k.m.BeginSpill(); spill != nil {
			k.m.EndSpill(spill)
		}
		history := func(seq uint64) ([]byte, bool) {
			loads++
			return stored[seq], true
		}
		body = response(build(t, k.view(), history, 0))
		return body, loads
	}
	k.append(10, `{"role":"user","content":"TASK"}`, asReply.json(0), `{"role":"user","content":"SECRET"}`, asReply.json(0))
	k.addExchanges(1)
	k.append(10, asQuestion.json(0))
	k.addRun("openai", 1000)
	body, loads := read()
	require.Regexp(t, "TASK.*SECRET", body)
	require.InDelta(t, k.view().First, loads, 20, "each message that has left memory")
	require.Greater(t, loads, 1000)
	require.Less(t, k.cacheBytes.Load(), int64(10_000), "the memo has no step")

	for range 10 {
		k.addRun("openai", 30)
		k.edit(state.Edit{Replaces: []uint64{k.view().Last}}, strings.Replace(k.msgs[len(k.msgs)-1], "xxx", "new", 1))
		body, loads = read()
		require.Contains(t, body, "TASK")
		require.Zero(t, loads, "after steps, and an edit of the newest")
	}

	k.apply(state.EncodePurgeMessages(nil, talkID, 0, [16]byte{}, []ring.Range{{From: 3, To: 3}}))
	require.Zero(t, k.cacheBytes.Load())
	unreadable := func(uint64) ([]byte, bool) { return nil, false }
	require.ErrorIs(t, new(Window).Build(k.view(), unreadable, &Request{}), ErrHistory)
	body, _ = read()
	require.Contains(t, body, "TASK")
	require.NotContains(t, body, "SECRET")

	k.addRun("openai", 4500)
	read()
	k.reload()
	body, loads = read()
	require.NotContains(t, body, "TASK")
	require.LessOrEqual(t, loads, 10_000, "the limit of a walk")
}

// TestThinkingStaysValidInLongRuns has the dialogue pass from the reach into the distance.
func TestThinkingStaysValidInLongRuns(t *testing.T) {
	k := &editor{rng: rand.New(rand.NewPCG(1, 88)), talk: newTalk(t, settings(1000, budgetPolicy(state.Retention{})))}
	a := newAgent(k, 0, "long runs")
	for task := 0; k.view().Last < 3*ring.ReachMessages; task++ {
		a.work(task, 300, 15, nil)
	}
	require.Contains(t, a.last[0], "Task 0")
	require.Greater(t, float64(a.cached)/float64(a.all), 0.85)
}
