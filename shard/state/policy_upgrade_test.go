package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// newTalkAt is newTalk for a shard that follows older rules.
func newTalkAt(t *testing.T, rules uint32, p Put) *talk {
	k := &talk{t: t, m: NewMachine(0)}
	k.apply(EncodeRaiseRules(nil, rules))
	k.put(p)
	return k
}

// Facts that older rules have stored for shapes that they did not know must not drop messages.
func TestStoredFactsOfUnknownShapes(t *testing.T) {
	const ask, reply = `{"role":"user","parts":[{"type":"text","text":"Look."}]}`, `{"role":"assistant","parts":[{"type":"text","text":"7"}]}`
	for name, step := range map[string][]string{
		"bedrock": {
			`{"role":"assistant","parts":[{"type":"toolUse","toolUse":{"toolUseId":"c1","name":"look","input":{}}}]}`,
			`{"role":"user","parts":[{"type":"toolResult","toolResult":{"toolUseId":"c1","content":[{"text":"7"}]}}]}`,
		},
		"openai": {
			`{"role":"assistant","parts":[{"type":"function","id":"c1","function":{"name":"look","arguments":"{}"}}]}`,
			`{"role":"tool","parts":[{"type":"tool_result","tool_call_id":"c1","content":"7"}]}`,
		},
		"no known shape": {`{"role":"assistant","says":{"words":["One"]}}`, `{"role":"assistant","says":{"words":["Two"]}}`},
	} {
		for _, rules := range []uint32{RulesFirst, RulesLive, RulesKeep} {
			k := newTalkAt(t, rules, Put{})
			for range 2 {
				k.append(10, ask, step[0], step[1], reply)
			}
			if rules == RulesLive {
				require.Less(t, len(k.seqsAt(0)), 8, "%s: version 2 must stay as it was", name)
			}
			k.apply(EncodeRaiseRules(nil, RulesKeep))
			k.reload()
			require.Equal(t, []int{1, 2, 3, 4, 5, 6, 7, 8}, k.seqsAt(0), "%s, stored by rules %d", name, rules)
			for ceiling := uint64(20); ceiling < 80 && name != "no known shape"; ceiling++ {
				has := map[int]bool{}
				for _, seq := range k.seqsAt(ceiling) {
					has[seq] = true
				}
				require.True(t, has[2] == has[3] && has[6] == has[7], "%s, rules %d, ceiling %d: %v", name, rules, ceiling, has)
			}
		}
	}
}

// What older rules have cut for good returns once the shard is raised.
func TestOldCutsAreUndone(t *testing.T) {
	k := &editor{talk: newTalkAt(t, RulesLive, settings(100, budgetPolicy(Retention{})))}
	for range 5 {
		k.append(10, `{"role":"user","content":"Hello."}`)
	}
	k.append(200, `{"role":"user","content":"Paste."}`)
	k.edit(Edit{Removed: []uint64{6}})
	require.Empty(t, k.seqsAt(0))
	require.Nil(t, k.view().Ext.Cuts, "older builds must be able to open the snapshot")
	require.Equal(t, CodeUnavailable, k.apply(EncodePut(nil, &Put{ID: talkID, HasPolicy: true, Policy: budgetPolicy(Retention{First: 1})})).Code)

	k.apply(EncodeRaiseRules(nil, RulesKeep))
	require.Equal(t, []int{1, 2, 3, 4, 5}, k.seqsAt(0))
	k.append(10, `{"role":"user","content":"Hello."}`)
	k.reload()
	require.Equal(t, []int{1, 2, 3, 4, 5, 7}, k.seqsAt(0))
}

// A read that cannot load what it needs fails instead of serving less.
func TestRefillNeedsHistory(t *testing.T) {
	k := newTalk(t, settings(100, budgetPolicy(Retention{})))
	k.m.KeepTail(1)
	for range 3000 {
		k.append(10, `{"role":"user","content":"Hello."}`)
	}
	loads, history := 0, k.history(new(int))
	k.m.EndSpill(k.m.BeginSpill())
	counted := func(seq uint64) ([]byte, bool) {
		loads++
		return history(seq)
	}
	var w Window
	require.True(t, k.view().WindowFrom(counted, 0, &w))
	require.Zero(t, loads, "the stored window is complete")
	require.True(t, k.view().WindowFrom(counted, 4000, &w))
	require.Greater(t, w.Messages, 270)
	require.Less(t, loads, 1000, "only what the ceiling can hold is loaded")
	require.False(t, k.view().WindowFrom(func(uint64) ([]byte, bool) { return nil, false }, 4000, &w))
}
