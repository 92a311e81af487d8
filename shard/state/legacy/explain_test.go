package legacy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// TestExplainAgainstModel: whatever happened to a history, each message is served or has a reason,
// and it is the right one.
func TestExplainAgainstModel(t *testing.T) {
	pool := []string{
		`{"role":"user","content":"Ask."}`, `{"role":"system","content":"Be kind."}`, `{"role":"assistant","content":"Tell."}`,
		`{"role":"assistant","content":null,"tool_calls":[{"id":"c1","type":"function","function":{"name":"look","arguments":"{}"}}]}`,
		`{"role":"tool","tool_call_id":"c1","content":"Seen."}`,
	}
	reasons := map[Absence]int{}
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 24))
		e := newEdited(t, rng, pool)
		var summarized ring.Range
		for range 30 {
			e.step()
			var v ring.View[ext]
			e.l.View(&v)
			switch rng.IntN(12) {
			case 0:
				e.w = TrimCount(&v, e.w, 1+rng.IntN(6), &e.s)
			case 1:
				if len(e.live) == 0 {
					continue
				}
				place, _ := e.w.Edits.Place(e.live[rng.IntN(len(e.live))].seq)
				from, _ := ring.ReplacedRange(&v, e.w)
				summary := []ring.HeadMsg{{Tokens: 3, JSON: []byte(`{"role":"user","content":"Summary.","token_count":3}`), Flags: ring.FlagRead | ring.FlagBegins}}
				e.w = Summarize(&v, e.w, place, summary, true, &e.s)
				summarized = ring.Range{From: min(max(from, 1), place), To: place}
			}
			for _, ceiling := range []uint64{0, 1 + rng.Uint64N(40)} {
				e.explain(fmt.Sprintf("seed %d, ceiling %d", seed, ceiling), ceiling, summarized, reasons)
			}
		}
	}
	for why := OverBudget; why <= Edited; why++ {
		require.Greater(t, reasons[why], 100, "reason %d", why)
	}
}

func (e *edited) explain(what string, ceiling uint64, summarized ring.Range, reasons map[Absence]int) {
	t := e.t
	var v ring.View[ext]
	e.l.View(&v)
	Select(&v, e.w, ceiling, &e.s)
	served := live(e.s.Segments())
	window := messagesOf(&v, e.w)
	why := map[uint64]Absence{}
	end := uint64(0)
	var replaced []ring.Range
	if summarized.To > 0 {
		replaced = []ring.Range{summarized}
	}
	for _, a := range Explain(&v, e.w, Options{}, e.s.Segments(), replaced) {
		require.Greater(t, a.From, end, what)
		end = a.To
		for seq := a.From; seq <= a.To; seq++ {
			why[seq] = a.Why
			reasons[a.Why]++
		}
	}
	for seq := uint64(1); seq <= v.Last; seq++ {
		at := fmt.Sprintf("%s, message %d", what, seq)
		require.NotEqual(t, ring.Overlap(served, seq, seq), why[seq] > 0, at)
		if why[seq] == 0 {
			continue
		}
		live := slices.ContainsFunc(e.live, func(m liveMsg) bool { return m.seq == seq })
		require.Equal(t, !live, why[seq] == Edited, at)
		if slices.Contains(window, seq) {
			require.Contains(t, []Absence{OverBudget, Incomplete}, why[seq], at)
			require.True(t, ceiling > 0 || why[seq] == Incomplete, at)
		} else {
			require.NotEqual(t, OverBudget, why[seq], at)
			require.Equal(t, why[seq] == Summarized, why[seq] != Edited && why[seq] != Incomplete && seq >= summarized.From && seq <= summarized.To, at)
		}
	}
}
