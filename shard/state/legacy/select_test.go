package legacy

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/convtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy/message"
	"github.com/stretchr/testify/require"
)

// talk appends messages to a log as a server stores them, with their facts or, as older versions
// did, without. tokens may be nil.
func talk(t *testing.T, l *ring.Log[ext], msgs []string, facts bool, tokens func() uint32) {
	var m message.Message
	version := nextVersion(l) - 1
	for _, s := range msgs {
		version++
		n := uint32(10)
		if tokens != nil {
			n = tokens()
		}
		b := fmt.Appendf(nil, `{"seq":%d,%s,"token_count":%d}`, l.Last()+1, s[1:len(s)-1], n)
		require.NoError(t, m.Read(b))
		meta := ring.Meta{Tokens: n, Version: version, Flags: FactsOf(&m)}
		var aux []byte
		if facts {
			aux = AppendFacts(nil, &m, nil)
		} else {
			meta.Flags &= ring.FlagSystem
		}
		l.Append(b, aux, meta)
		l.SealVersion(1, l.Cum(), false)
	}
	l.Publish(ring.Header{Version: version, LiveFrom: 1, Used: l.Cum()}, nil)
}

// served returns the messages that a selection serves, and checks that its figures fit them.
func served(t *testing.T, s *Selection) (out []string) {
	var all []json.RawMessage
	require.NoError(t, json.Unmarshal(append(append([]byte{'['}, s.Append(nil)...), ']'), &all))
	i := 0
	s.Each(func(b []byte) {
		require.JSONEq(t, string(all[i]), string(b))
		i++
	})
	require.Equal(t, len(all), i)
	require.Equal(t, len(all), s.Messages)
	used := 0
	seqs := map[uint64]bool{}
	for _, seg := range s.Segments() {
		for seq := seg.FromSeq; seq <= seg.ToSeq && !seg.Summary; seq++ {
			seqs[seq] = true
		}
	}
	for _, b := range all {
		var m struct {
			Seq    uint64
			Tokens int `json:"token_count"`
		}
		require.NoError(t, json.Unmarshal(b, &m))
		used += m.Tokens
		require.True(t, m.Seq == 0 || seqs[m.Seq], "segments %v without %d", s.Segments(), m.Seq)
		delete(seqs, m.Seq)
		out = append(out, string(b))
	}
	require.Empty(t, seqs, "segments %v say more than is there", s.Segments())
	require.Equal(t, used, int(s.Used))
	return out
}

// TestSelectBreaksNoRule looks at every budget of windows that end anywhere in a conversation.
func TestSelectBreaksNoRule(t *testing.T) {
	seeds := 30
	if testing.Short() {
		seeds = 15
	}
	for _, shape := range convtest.Shapes() {
		t.Run(shape, func(t *testing.T) {
			for seed := range uint64(seeds) {
				rng := rand.New(rand.NewPCG(seed, 18))
				msgs := convtest.Rich(rng, shape, 1+rng.IntN(4))
				msgs = msgs[:1+rng.IntN(len(msgs))]
				var l ring.Log[ext]
				talk(t, &l, msgs, seed%3 > 0, func() uint32 { return 1 + rng.Uint32N(8) })
				var v ring.View[ext]
				l.View(&v)
				all := ring.Window{LiveFrom: 1, Used: l.Cum()}
				var s Selection
				for ceiling := uint64(1); ceiling <= l.Cum()+1; ceiling++ {
					Select(&v, all, ceiling, &s)
					checkSelection(t, fmt.Sprintf("seed %d, ceiling %d", seed, ceiling), shape, msgs, &s, ceiling)
					if needed := s.Needed; needed > 0 {
						require.Greater(t, needed, ceiling)
						Select(&v, all, needed, &s)
						require.Zero(t, s.Needed)
						require.LessOrEqual(t, s.Used, needed)
					}
				}
				Select(&v, all, 0, &s)
				checkSelection(t, fmt.Sprintf("seed %d, no ceiling", seed), shape, msgs, &s, 1<<40)
			}
		})
	}
}

func checkSelection(t *testing.T, what, shape string, msgs []string, s *Selection, ceiling uint64) {
	t.Helper()
	window := served(t, s)
	what = fmt.Sprintf("%s: %v of\n%s", what, convtest.Seqs(window), strings.Join(msgs, "\n"))
	require.NoError(t, convtest.Check(shape, msgs, window), what)
	if s.Needed == 0 {
		require.LessOrEqual(t, s.Used, ceiling, what)
	}
	newest, user := convtest.Newest(msgs)
	seqs := convtest.Seqs(window)
	if newest > 0 {
		require.Contains(t, seqs, newest, what)
	}
	if user > 0 {
		require.Contains(t, seqs, user, what)
	}
	require.NoError(t, convtest.BeginsWithUser(window), what)
	require.True(t, slices.IsSorted(seqs))
}

// TestSelectDropsInOrder: older exchanges go first, then older steps, then the summary, then the
// system messages.
func TestSelectDropsInOrder(t *testing.T) {
	var l ring.Log[ext]
	talk(t, &l, []string{
		`{"role":"system","content":"Be kind."}`, // 1
		`{"role":"user","content":"Old."}`,
		`{"role":"assistant","content":"Old."}`,
		`{"role":"user","content":"Older exchange."}`, // 4
		`{"role":"assistant","content":"Yes."}`,
		`{"role":"user","content":"Task."}`, // 6
		`{"role":"assistant","content":null,"tool_calls":[{"id":"a"}]}`,
		`{"role":"tool","tool_call_id":"a","content":"1"}`,
		`{"role":"assistant","content":null,"tool_calls":[{"id":"b"}]}`, // 9
		`{"role":"tool","tool_call_id":"b","content":"2"}`,
	}, true, nil)
	var v ring.View[ext]
	l.View(&v)
	var s Selection
	w := Summarize(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, 3, []ring.HeadMsg{{Tokens: 10, JSON: []byte(`{"role":"user","content":"Summary.","token_count":10}`)}}, true, &s)
	for ceiling, want := range map[uint64][]int{
		90: {1, 0, 4, 5, 6, 7, 8, 9, 10},
		89: {1, 0, 6, 7, 8, 9, 10},
		70: {1, 0, 6, 7, 8, 9, 10},
		69: {1, 0, 6, 9, 10},
		50: {1, 0, 6, 9, 10},
		49: {1, 6, 9, 10},
		40: {1, 6, 9, 10},
		39: {6, 9, 10},
		30: {6, 9, 10},
		29: {6, 9, 10},
	} {
		Select(&v, w, ceiling, &s)
		require.Equal(t, want, convtest.Seqs(served(t, &s)), "ceiling %d", ceiling)
		require.Equal(t, ceiling < 30, s.Needed == 30, "ceiling %d", ceiling)
		require.Equal(t, 9-len(want), s.Truncated)
	}
}

// TestSelectKeepsTheStateOfAProvider: a provider's own compaction stands for what is before it.
func TestSelectKeepsTheStateOfAProvider(t *testing.T) {
	var l ring.Log[ext]
	talk(t, &l, []string{
		`{"role":"system","content":"Be kind."}`,
		`{"role":"user","content":"Old."}`,
		`{"role":"assistant","content":"Old."}`,
		`{"type":"compaction","encrypted_content":"gAAA"}`, // 4
		`{"role":"user","content":"One."}`,
		`{"role":"assistant","content":"Two."}`,
		`{"role":"user","content":"Three."}`, // 7
	}, true, nil)
	var v ring.View[ext]
	l.View(&v)
	var s Selection
	for ceiling, want := range map[uint64][]int{
		70: {1, 2, 3, 4, 5, 6, 7},
		50: {1, 4, 5, 6, 7},
		40: {1, 4, 7},
		30: {1, 4, 7},
		20: {1, 7},
		10: {7},
	} {
		Select(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, ceiling, &s)
		require.Equal(t, want, convtest.Seqs(served(t, &s)), "ceiling %d", ceiling)
	}
	w := TrimCount(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, 1, &s)
	Select(&v, w, 1000, &s)
	require.Equal(t, []int{1, 4, 7}, convtest.Seqs(served(t, &s)))
}

// TestResultsWithoutID: a text in the role of a tool is the result of the calls before it.
func TestResultsWithoutID(t *testing.T) {
	var l ring.Log[ext]
	talk(t, &l, []string{
		`{"role":"user","content":"Look."}`,
		`{"role":"assistant","content":"","tool_calls":[{"function":{"name":"look"}},{"function":{"name":"ask"}}]}`,
		`{"role":"tool","tool_name":"look","content":"7"}`, `{"role":"tool","tool_name":"ask","content":"8"}`,
		`{"role":"assistant","content":"15."}`, // 5
		`{"role":"assistant","parts":[{"type":"tool_call","name":"look"}]}`, `{"role":"tool","parts":[{"type":"text","text":"7"}]}`,
		`{"role":"user","content":"Buy."}`, // 8
		`{"role":"assistant","content":[{"type":"tool-call","toolCallId":"c"},{"type":"tool-approval-request","approvalId":"a","toolCallId":"c"}]}`,
		`{"role":"tool","content":[{"type":"tool-approval-response","approvalId":"a","approved":true}]}`,
		`{"role":"user","content":"Wait."}`, // 11: and the result never came
	}, true, nil)
	var v ring.View[ext]
	l.View(&v)
	var s Selection
	Select(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, 1000, &s)
	require.Equal(t, []int{1, 2, 3, 4, 5, 6, 7, 8, 11}, convtest.Seqs(served(t, &s)))
}

// TestTrimCount: exactly the newest messages, and what must not go.
func TestTrimCount(t *testing.T) {
	var l ring.Log[ext]
	talk(t, &l, []string{
		`{"role":"system","content":"Be kind."}`,
		`{"role":"user","content":"1"}`, `{"role":"assistant","content":"2"}`, // 2, 3
		`{"role":"user","content":"3"}`, `{"role":"assistant","content":"4"}`, // 4, 5
		`{"role":"user","content":"Task."}`, // 6
		`{"role":"assistant","content":null,"tool_calls":[{"id":"a"}]}`, `{"role":"tool","tool_call_id":"a","content":"1"}`,
		`{"role":"assistant","content":null,"tool_calls":[{"id":"b"}]}`, `{"role":"tool","tool_call_id":"b","content":"2"}`,
	}, true, nil)
	var v ring.View[ext]
	l.View(&v)
	var s Selection
	for limit, want := range [][]int{
		1: {1, 6, 9, 10}, {1, 6, 9, 10}, {1, 6, 7, 8, 9, 10}, {1, 6, 7, 8, 9, 10}, {1, 6, 7, 8, 9, 10},
		{1, 5, 6, 7, 8, 9, 10}, {1, 4, 5, 6, 7, 8, 9, 10}, {1, 3, 4, 5, 6, 7, 8, 9, 10}, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10},
	} {
		if limit == 0 {
			continue
		}
		w := TrimCount(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, limit, &s)
		again := TrimCount(&v, w, limit, &s)
		require.Equal(t, w, again, "limit %d", limit)
		Select(&v, w, 1000, &s)
		require.Equal(t, want, convtest.Seqs(served(t, &s)), "limit %d", limit)
		require.Equal(t, w.Used, s.Used)
	}
}

// TestPlainFacts: what is told without reading a message is what reading tells.
func TestPlainFacts(t *testing.T) {
	told := 0
	for _, role := range []string{"user", "assistant", "system", "tool"} {
		for _, rest := range []string{`a"}]`, `"}]`, `\n"}]`, ` "}]`, `\""}]`, `a"},{"type":"text","text":""}]`, `a"}],"tool_calls":[{"id":"1"}]`, `a"}], "content":"b"`} {
			for _, s := range []string{
				`{"seq":7,"role":"` + role + `","parts":[{"type":"text","text":"` + rest + `,"token_count":3}`,
				`{"seq":7,"role": "` + role + `", "parts": [{"type": "text", "text": "` + rest + `,"token_count":3}`,
			} {
				var m message.Message
				require.NoError(t, m.Read([]byte(s)), s)
				flags := uint16(0)
				if len(m.Parts) > 1 {
					flags = ring.FlagAux
				}
				if got, ok := plainFacts([]byte(s), flags); ok {
					told++
					require.Equal(t, FactsOf(&m), got, s)
				}
			}
		}
	}
	require.Equal(t, 18, told)
}

// TestCutTakesNoMoreThanItMust: one step is enough here, although the line of the grid lies in it.
func TestCutTakesNoMoreThanItMust(t *testing.T) {
	var l ring.Log[ext]
	msgs := []string{`{"role":"user","content":"Compare the three shops."}`}
	for _, id := range []string{"a", "b", "c"} {
		msgs = append(msgs, `{"role":"assistant","content":null,"tool_calls":[{"id":"`+id+`"}]}`, `{"role":"tool","tool_call_id":"`+id+`","content":"1"}`)
	}
	talk(t, &l, msgs, true, nil)
	var v ring.View[ext]
	l.View(&v)
	var s Selection
	for ceiling, want := range map[uint64][]int{60: {1, 4, 5, 6, 7}, 50: {1, 4, 5, 6, 7}, 49: {1, 6, 7}} {
		Select(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, ceiling, &s)
		require.Equal(t, want, convtest.Seqs(served(t, &s)), "ceiling %d", ceiling)
		require.Equal(t, ceiling-s.Used, s.Room)
	}
}

// TestStripTakesResultsWithoutID: a result goes with its call, though its type does not say that it
// is one.
func TestStripTakesResultsWithoutID(t *testing.T) {
	var l ring.Log[ext]
	talk(t, &l, []string{
		`{"role":"user","content":"Look."}`,
		`{"role":"assistant","content":"","tool_calls":[{"function":{"name":"look"}}]}`, `{"role":"tool","tool_name":"look","content":"7"}`,
		`{"role":"assistant","content":"Seven."}`, `{"role":"user","content":"Sure?"}`,
	}, true, nil)
	var v ring.View[ext]
	l.View(&v)
	var s Selection
	w, _ := Strip(&v, ring.Window{LiveFrom: 1, Used: l.Cum()}, func(_ []byte, kind message.Kind) bool { return kind == message.KindCall }, 0, &s)
	Select(&v, w, 1000, &s)
	require.Equal(t, []int{1, 4, 5}, convtest.Seqs(served(t, &s)))
}

// TestRoomIsThatOfTheRead: a Selection that is used again says nothing of the read before.
func TestRoomIsThatOfTheRead(t *testing.T) {
	var l ring.Log[ext]
	talk(t, &l, []string{`{"role":"system","content":"Be brief."}`, `{"role":"user","content":"Compare the three shops."}`}, true, nil)
	var v ring.View[ext]
	l.View(&v)
	w := ring.Window{LiveFrom: 1, Used: l.Cum()}
	var s Selection
	Select(&v, w, 1000, &s)
	require.NotZero(t, s.Room)
	Select(&v, w, 1, &s)
	require.Zero(t, s.Room)
}
