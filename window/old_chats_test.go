package window

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// oldChat is an agent's conversation with more dialogue than its windows can hold.
type oldChat struct {
	*editor
	shape   string
	endings []string
	pending []string // the rest of the running exchange
}

// advance appends messages.
func (k *oldChat) advance(messages int) {
	for range messages {
		if len(k.pending) == 0 {
			ending := k.endings[k.rng.IntN(len(k.endings))]
			steps := []int{1, 1, 2, 2, 3, 12}[k.rng.IntN(6)]
			k.pending = slices.Insert(endedRun(k.shape, ending, 100*int(k.index), steps), 0, asQuestion.json(0))
		}
		text := k.pending[0]
		k.pending = k.pending[1:]
		tokens := 1 + k.rng.Uint32N(100)
		if text == asQuestion.json(0) {
			tokens = 1 + tokens/5
		}
		k.live = append(k.live, shownMsg{k.append(tokens, text).FirstSeq, text})
	}
}

// disturb changes what a remembered dialogue depends on.
func (k *oldChat) disturb(policies []state.Policy) {
	at := len(k.live) - 1 - k.rng.IntN(min(len(k.live), 200))
	old := k.live[at]
	switch k.rng.IntN(7) {
	case 0:
		k.live[at].seq = k.edit(state.Edit{Replaces: []uint64{old.seq}}, old.text).FirstSeq
	case 1:
		k.purge(old.seq)
		k.live = slices.Delete(k.live, at, at+1)
	case 2:
		at = max(at, len(k.live)-10)
		place, _ := k.view().Ext.Edits.Place(k.live[at].seq)
		k.edit(state.Edit{Cut: place})
		k.live, k.pending = k.live[:at], nil
	case 3:
		k.summarize(k.live[at/3].seq, toldSummary)
	case 4:
		k.put(settings(1000+k.rng.Uint64N(1000), policies[k.rng.IntN(len(policies))]))
	case 5: // a paste, which squeezes the dialogue and the pins
		k.append(uint32(k.view().Ext.Config.TokenBudget)-k.rng.Uint32N(200), asQuestion.json(0))
	case 6: // a reply whose size depends on the limits for tool results
		k.append(60, `{"role":"assistant","content":"Done.","toolInvocations":[{"state":"result","toolCallId":"c","toolName":"f","args":{},"result":"Found."}]}`)
		k.pending = nil
	}
}

// TestKnownDialogueChangesNoWindow compares alternating readers with those of a replica that has no cache.
func TestKnownDialogueChangesNoWindow(t *testing.T) {
	policies := []state.Policy{
		budgetPolicy(state.Retention{First: 2, MaxResult: 40}),
		{Strategy: state.LastN, Limit: 150, Retention: state.Retention{First: 1}},
		budgetPolicy(state.Retention{Results: 3}),
		budgetPolicy(state.Retention{}),
		{Strategy: state.Budget, Limit: 900_000_000},
		{Strategy: state.Manual},
		state.DefaultPolicy(),
	}
	readers := []Request{
		{},
		{KeepOpenCalls: true, Record: true},
		{Render: message.Options{Format: "anthropic"}},
		{Budget: 900, Render: message.Options{Format: "openai"}},
		{Turn: Turn{Tokens: 50, Recall: 100}, KeepOpenCalls: true, Render: message.Options{Format: "responses"}},
		{Whole: true},
	}
	shapes := append(slices.Clone(separateShapes), "run")
	var w Window
	all := []uint64{22} // the limit of last_n reaches a remembered dialogue
	for seed := range seeds(8) {
		all = append(all, seed)
	}
	for _, seed := range all {
		rng := rand.New(rand.NewPCG(seed, 127))
		k := &oldChat{
			editor:  &editor{rng: rng, talk: newTalk(t, settings(1000+rng.Uint64N(2000), policies[seed%7]))},
			shape:   shapes[seed%8],
			endings: append(slices.Repeat([]string{"reply"}, 10), runEndings...),
		}
		read := func(v *state.View, r Request) string {
			err := w.Build(v, k.history(new(int)), &r)
			w.render.Format = "" // the selection is the subject
			return fmt.Sprintln(err, w.StaleThinking()) + response(&w)
		}
		// At the second age, the first exchanges are about to become distant.
		k.advance([]int{1500, 500, 150}[seed%3])
		cold, applied := state.NewMachine(0), 0
		for step := range 100 {
			k.advance(1 + rng.IntN(3))
			if rng.IntN(15) == 0 {
				k.disturb(policies)
			}
			for ; applied < len(k.log); applied++ {
				require.NoError(t, cold.Apply(uint64(applied+1), k.log[applied], new(state.Result)))
			}
			var want state.View
			cold.Lookup(talkID).View(&want)
			got := *k.view()
			if rng.IntN(5) == 0 {
				cmd := state.BeginAppend(nil, state.AppendHeader{ID: talkID, Count: 2})
				cmd = state.AppendMessage(cmd, k.message(asReply.json(0), k.count()))
				cmd = state.AppendMessage(cmd, k.message(asQuestion.json(0), 1+rng.Uint32N(900)))
				want, _ = want.Preview(state.NewestRules, cmd)
				got, _ = got.Preview(state.NewestRules, cmd)
			}
			for range 2 {
				i := rng.IntN(len(readers))
				require.Equal(t, read(&want, readers[i]), read(&got, readers[i]), "seed %d, step %d, reader %d", seed, step, i)
			}
		}
	}
}

// TestWorkOfReads is the count gate for the selector, whose work allocates nothing. It has the mean units
// of work (selector.Selection.Work) of a read after each step, in a chat of 100 steps and in one of 1,000.
func TestWorkOfReads(t *testing.T) {
	const reads, tolerance = 100, 0.1
	openAI := Request{Render: message.Options{Format: "openai"}}
	plain := budgetPolicy(state.Retention{})
	for _, c := range []struct {
		name       string
		policy     state.Policy
		reader     Request
		edited     bool
		young, old uint64
	}{
		{name: "budget", policy: plain, reader: openAI, young: 203, old: 407},
		{name: "last_n", policy: state.DefaultPolicy(), reader: openAI, young: 174, old: 163},
		{name: "no format", policy: plain, young: 202, old: 289},
		{name: "signed thinking", policy: plain, reader: Request{Render: message.Options{Format: "anthropic"}}, young: 267, old: 474},
		{name: "keep_first", policy: budgetPolicy(state.Retention{First: 1}), reader: openAI, young: 217, old: 435},
		{name: "max_tool_result_tokens", policy: budgetPolicy(state.Retention{MaxResult: 80}), reader: openAI, young: 451, old: 776},
		{name: "keep_tool_results", policy: budgetPolicy(state.Retention{Results: 4}), reader: openAI, young: 1022, old: 2217},
		{name: "an edit", policy: plain, reader: openAI, edited: true, young: 435, old: 654},
		{name: "gateway with recall", policy: plain, reader: Request{Turn: Turn{Tokens: 300, Recall: 1000}, Render: openAI.Render}, young: 558, old: 972},
	} {
		for steps, want := range map[int]uint64{100: c.young, 1000: c.old} {
			t.Run(fmt.Sprint(c.name, "/", steps), func(t *testing.T) {
				author := &editor{rng: rand.New(rand.NewPCG(1, 127)), talk: newTalk(t, settings(8000, c.policy))}
				k := &oldChat{editor: author, shape: "openai", endings: []string{"reply"}}
				k.advance(2*steps + 1) // the model is called after questions and results
				if c.edited {
					k.edit(state.Edit{Replaces: []uint64{k.live[steps].seq}}, k.live[steps].text)
				}
				require.NoError(t, new(Window).Build(k.view(), nil, &c.reader))
				var w Window
				for range reads {
					k.advance(2)
					require.NoError(t, w.Build(k.view(), nil, &c.reader))
				}
				got := w.selected.s.Work() / reads
				require.InEpsilon(t, want, got, tolerance, "a read takes %d units; after a deliberate change, put that into the table", got)
			})
		}
	}
}
