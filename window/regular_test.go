package window

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// mostlyRegular returns the next messages of an agent. One time in six they are out of order. Ids
// repeat, and texts differ in their bytes but not in their length.
func mostlyRegular(rng *rand.Rand, items bool) []string {
	text := fmt.Sprint(1000 + rng.IntN(9000))
	call := func(id int) string {
		if items {
			return fmt.Sprintf(`{"type":"function_call","id":"fc_%d","call_id":"c%d","name":"f%s","arguments":"{}"}`, id, id, text)
		}
		return fmt.Sprintf(`{"role":"assistant","content":null,"tool_calls":[{"id":"c%d","function":{"name":"f%s"}}]}`, id, text)
	}
	result := func(id int) string {
		if items {
			return fmt.Sprintf(`{"type":"function_call_output","call_id":"c%d","output":"%s"}`, id, text)
		}
		return fmt.Sprintf(`{"role":"tool","tool_call_id":"c%d","content":"%s"}`, id, text)
	}
	const thought = `{"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"e"}`
	id := rng.IntN(4)
	if rng.IntN(6) == 0 {
		return [][]string{
			{call(id)}, {result(id)}, {call(id), result(id), result(id)}, {thought}, {`{"role":"assistant","content":""}`},
		}[rng.IntN(5)]
	}
	return [][]string{
		{call(id), result(id)},
		{call(id), call(id + 1), result(id), result(id + 1)},
		{thought, call(id), result(id)},
		{`{"role":"assistant","content":"` + text + `"}`, `{"role":"user","content":"` + text + `"}`},
	}[rng.IntN(4)]
}

// A read neither cleans nor hashes what the previous one has seen. It must still equal that of a
// replica without a cache, also after a preview of other messages with the same seqs.
func TestReadsSkipOnlyWhatHasNotChanged(t *testing.T) {
	for seed := range seeds(24) {
		rng := rand.New(rand.NewPCG(seed, 51))
		k := newTalk(t, settings(150+rng.Uint64N(200), budgetPolicy(state.Retention{})))
		format := []string{"", "responses", "openai", "anthropic"}[seed/2%4]
		read := func(v *state.View) string {
			w := buildAs(t, v, nil, 0, message.Options{Format: format})
			return response(w) + fmt.Sprint(w.StaleThinking())
		}
		cold, applied := state.NewMachine(0), 0
		for step := range 80 {
			unstored := mostlyRegular(rng, seed%2 == 0)
			cmd := state.BeginAppend(nil, state.AppendHeader{ID: talkID, Count: len(unstored)})
			for _, text := range unstored {
				cmd = state.AppendMessage(cmd, k.message(text, 10))
			}
			preview, _ := k.view().Preview(state.NewestRules, cmd)
			read(&preview)

			for _, text := range mostlyRegular(rng, seed%2 == 0) {
				k.append(10, text)
				if rng.IntN(2) == 0 {
					continue
				}
				for ; applied < len(k.log); applied++ {
					require.NoError(t, cold.Apply(uint64(applied+1), k.log[applied], new(state.Result)))
				}
				var v state.View
				cold.Lookup(talkID).View(&v)
				require.Equal(t, read(&v), read(k.view()), "seed %d, step %d", seed, step)
			}
		}
	}
}

func TestAPreviewVouchesForNoStoredMessage(t *testing.T) {
	const (
		user   = `{"role":"user","content":"Task"}`
		call   = `{"role":"assistant","content":null,"tool_calls":[{"id":"c"}]}`
		result = `{"role":"tool","tool_call_id":"c","content":"Found."}`
	)
	k := newTalk(t, settings(400, budgetPolicy(state.Retention{MaxResult: 14})))
	k.append(10, user)
	cmd := state.BeginAppend(nil, state.AppendHeader{ID: talkID, Count: 3})
	for _, text := range []string{call, result, call} {
		cmd = state.AppendMessage(cmd, k.message(text, 10))
	}
	preview, _ := k.view().Preview(state.NewestRules, cmd)
	build(t, &preview, nil, 0)

	k.append(10, call, user, user)
	require.Equal(t, []int{1, 3, 4}, k.seqsAt(0), "the call has no result")
}
