package window

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// cutAgent returns a context that last_n has cut in a tool loop, after batches of so many steps.
func cutAgent(t *testing.T, rules uint32, batches ...int) *talk {
	k := newTalkAt(t, rules, settings(300, state.Policy{Strategy: state.LastN, Limit: 4}))
	k.append(10, `{"role":"system","content":"Be brief."}`, `{"role":"user","content":"Task"}`)
	step := []string{`{"role":"assistant","content":null,"tool_calls":[{"id":"c"}]}`, `{"role":"tool","tool_call_id":"c","content":"Found."}`}
	for _, n := range batches {
		k.append(10, slices.Repeat(step, n)...)
	}
	return k
}

func exportedTally(t *testing.T, k *talk) []byte {
	var exported struct{ Tally []byte }
	require.NoError(t, json.Unmarshal(append(k.view().AppendState([]byte(`{"id":""`)), '}'), &exported))
	return exported.Tally
}

// importTally gives k a tally as the import route does. It returns false if k would not take it.
func (k *talk) importTally(encoded []byte, summary ...string) bool {
	v := k.view()
	s := &state.ImportedState{Version: v.Version, Tally: state.ParseTally(base64.StdEncoding.EncodeToString(encoded))}
	s.HasSummary = len(summary) > 0
	places, ok := v.TallyPlaces(s)
	if !ok {
		return false
	}
	restored, err := TallyMessages(v, k.history(new(int)), places)
	require.NoError(k.t, err)
	cmd := state.BeginImportState(nil, talkID, s, restored, len(summary))
	for _, text := range summary {
		cmd = state.AppendMessage(cmd, k.message(text, 5))
	}
	require.Equal(k.t, state.CodeOK, k.apply(cmd).Code)
	return true
}

func TestImportedTallyGivesTheWindowOfTheOriginal(t *testing.T) {
	original := cutAgent(t, state.RulesTally, 10, 1, 1, 1)
	tally := exportedTally(t, original)
	k := cutAgent(t, state.RulesTally, 13)
	require.NotEqual(t, original.seqsAt(0), k.seqsAt(0))
	require.True(t, k.importTally(tally))
	k.reload()
	for range 20 {
		require.Equal(t, original.seqsAt(0), k.seqsAt(0))
		require.Equal(t, original.view().Used, k.view().Used)
		original.addExchanges(1)
		k.addExchanges(1)
	}

	require.False(t, cutAgent(t, state.RulesTally, 12).importTally(tally), "other messages")
	require.False(t, cutAgent(t, state.RulesKeep, 13).importTally(tally), "older builds must not meet it")
	other := cutAgent(t, state.RulesTally, 13)
	other.put(state.Put{HasBudget: true, TokenBudget: 301})
	require.False(t, other.importTally(tally), "other settings")
	require.Empty(t, exportedTally(t, cutAgent(t, state.RulesKeep, 13)))
}

// FuzzTally: whatever a client makes of an exported tally, the context goes on and its snapshot
// loads. The input changes bytes of a real one, as pairs of offset and value.
func FuzzTally(f *testing.F) {
	for offset := 5; offset < 140; offset += 8 { // each of its numbers
		f.Add([]byte{byte(offset), 0}, false)
		f.Add([]byte{byte(offset), 3}, true)
		f.Add([]byte{byte(offset), 29, byte(offset + 7), 255}, true)
	}
	f.Fuzz(func(t *testing.T, changes []byte, summarized bool) {
		tally := exportedTally(t, cutAgent(t, state.RulesTally, 10, 1, 1, 1))
		for ; len(changes) >= 2; changes = changes[2:] {
			tally[int(changes[0])%len(tally)] = changes[1]
		}
		k := cutAgent(t, state.RulesTally, 13)
		if summarized {
			k.importTally(tally, toldSummary)
		} else {
			k.importTally(tally)
		}
		for i := range 4 {
			k.reload()
			k.window(0)
			k.window(state.Whole)
			k.addSteps(3)
			if i == 1 {
				k.summarize(20, toldSummary)
			}
		}
	})
}

func TestCopyOfAWindowThatVersion3HasStripped(t *testing.T) {
	agent := func(rules uint32) *talk {
		k := newTalkAt(t, rules, settings(300, state.Policy{Strategy: state.SkipParts, Limit: 50, SkipKinds: state.DefaultSkipKinds()}))
		for range 4 {
			k.append(10, `{"role":"user","content":"Task"}`)
			k.append(30, `{"role":"assistant","content":"Looking.","tool_calls":[{"id":"c"}]}`)
			k.append(40, `{"role":"tool","tool_call_id":"c","content":"Found."}`)
		}
		return k
	}
	original, k := agent(state.RulesKeep), agent(state.RulesTally)
	original.apply(state.EncodeRaiseRules(nil, state.RulesTally))
	require.True(t, k.importTally(exportedTally(t, original)))
	require.Equal(t, original.seqsAt(0), k.seqsAt(0))
	require.NotContains(t, k.window(0).texts()[1], "tool_calls")
}
