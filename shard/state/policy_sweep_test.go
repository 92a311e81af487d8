package state

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/convtest"
	"github.com/fastpaca/context-store/shard/state/legacy"
	"github.com/stretchr/testify/require"
)

// history reads from a machine that has all messages in memory, and counts the reads.
func (k *talk) history(loads *int) History {
	v := k.view()
	return func(seq uint64) ([]byte, bool) {
		*loads++
		json, _, _ := v.Message(seq)
		return json, json != nil
	}
}

// refilled reads a window as the server does.
func (k *talk) refilled(ceiling uint64) (a answer, w *Window) {
	k.t.Helper()
	w = new(Window)
	require.True(k.t, k.view().WindowFrom(k.history(new(int)), ceiling, w))
	b := w.Append(nil)
	require.NoError(k.t, json.Unmarshal(b, &a), string(b))
	return a, w
}

func (k *talk) seqsAt(ceiling uint64) []int {
	k.t.Helper()
	a, _ := k.refilled(ceiling)
	return convtest.Seqs(a.texts())
}

func (k *talk) put(p Put) {
	k.t.Helper()
	p.ID = talkID
	require.Equal(k.t, CodeOK, k.apply(EncodePut(nil, &p)).Code)
}

func settings(budget uint64, p Policy) Put {
	return Put{HasBudget: true, TokenBudget: budget, HasPolicy: true, Policy: p}
}

func budgetPolicy(r legacy.Retention) Policy {
	return Policy{Strategy: Budget, Limit: DefaultKeepPPB, Retention: r}
}

func randomSettings(rng *rand.Rand, strategy Strategy) Put {
	p := Policy{Strategy: strategy, Limit: 4 + rng.Uint32N(40), SkipKinds: DefaultSkipKinds()}
	if strategy == Budget {
		p.Limit = []uint32{DefaultKeepPPB, DefaultKeepPPB, 500_000_000, 900_000_000}[rng.IntN(4)]
	}
	switch rng.IntN(7) {
	case 0:
		p.First = 1 + rng.Uint32N(2)
	case 1:
		p.MaxResult = 14
	case 2:
		p.Results = 1 + rng.Uint32N(3)
	}
	return settings(60+rng.Uint64N(400), p)
}

// contents returns the messages without the fields that differ between contexts.
func contents(a answer) (out []string) {
	for _, m := range a.texts() {
		out = append(out, m[strings.IndexByte(m, ','):strings.LastIndex(m, `,"inserted_at"`)])
	}
	return out
}

// renumbered returns a window as if the live view were the log, and the live view.
func (k *editor) renumbered(a answer) (live, window []string) {
	number := map[string]int{}
	for i, m := range k.live {
		live, number[fmt.Sprint(m.seq)] = append(live, m.text), i+1
	}
	for _, m := range a.texts() {
		if seq := seqMember.FindStringSubmatch(m); seq != nil {
			require.NotZero(k.t, number[seq[1]], "%s is not in the live view", m)
			m = strings.Replace(m, seq[0], fmt.Sprintf(`{"seq":%d,`, number[seq[1]]), 1)
		}
		window = append(window, m)
	}
	return live, window
}

// fresh returns a context that got the live view and the settings of k in one step.
func (k *editor) fresh(put Put) *talk {
	v, f := k.view(), newTalk(k.t, put)
	cmd := BeginAppend(nil, AppendHeader{ID: talkID, Count: len(k.live)})
	for _, m := range k.live {
		cmd = AppendMessage(cmd, clientMessage(m.text, v.Slot(m.seq).Tokens))
	}
	f.apply(cmd)
	return f
}

// TestWindowFollowsFromLiveView edits conversations and changes their settings. Each window must be
// valid, and with the policies budget and manual equal to that of a context without that past.
func TestWindowFollowsFromLiveView(t *testing.T) {
	compared := 0
	for seed := range uint64(rounds(36)) {
		rng := rand.New(rand.NewPCG(seed, 33))
		shape := convtest.Shapes()[seed%9]
		settings := func(strategy Strategy) Put {
			put := randomSettings(rng, strategy)
			if shape == "gemini" { // convtest pairs its results by their outputs
				put.Policy.MaxResult, put.Policy.Results = 0, 0
			}
			return put
		}
		put := settings(Strategy(seed % 4))
		k := &editor{rng: rng, talk: newTalk(t, put)}
		sameGrid := true // until max_tool_result_tokens changes for messages that were cut
		for i := range 24 {
			switch next := convtest.New(rng, shape, 1); rng.IntN(8) {
			case 0:
				was := put.Policy.MaxResult
				put = settings([]Strategy{Budget, Budget, Manual, LastN, SkipParts}[rng.IntN(5)])
				v := k.view()
				sameGrid = sameGrid && (was == put.Policy.MaxResult || v.LiveFrom <= 1)
				k.put(put)
			case 1, 2, 3:
				k.step(next)
			default:
				for _, m := range next {
					k.live = append(k.live, shownMsg{k.append(1+rng.Uint32N(30), m).FirstSeq, m})
				}
			}
			if len(k.live) == 0 {
				continue
			}
			if rng.IntN(8) == 0 {
				k.reload()
			}
			fresh, what := k.fresh(put), fmt.Sprintf("seed %d, step %d, %+v, %+v", seed, i, put, k.view().Ext.Cuts)
			for _, ceiling := range []uint64{0, 1 + rng.Uint64N(800), 1 << 40} {
				a, _ := k.refilled(ceiling)
				live, window := k.renumbered(a)
				what := fmt.Sprintf("%s, ceiling %d: %v", what, ceiling, convtest.Seqs(window))
				require.NoError(t, convtest.Check(shape, live, window), what)
				require.True(t, a.OverBudget || a.Used <= max(ceiling, put.TokenBudget), what)
				if !put.Policy.countsMessages() && (ceiling == 1<<40 || sameGrid) {
					want, _ := fresh.refilled(ceiling)
					require.True(t, slices.Equal(contents(want), contents(a)), "%s, fresh %v", what, convtest.Seqs(want.texts()))
					compared++
				}
			}
		}
		k.same()
	}
	require.Greater(t, compared, 10*rounds(36))
}

// TestReplicasRefillAlike runs a log on a replica that keeps as few messages in memory as it may.
func TestReplicasRefillAlike(t *testing.T) {
	loads := 0
	for seed := range uint64(rounds(12)) {
		rng := rand.New(rand.NewPCG(seed, 34))
		shape := convtest.Shapes()[seed%9]
		k := &editor{rng: rng, talk: newTalk(t, randomSettings(rng, Budget))}
		spare, applied := NewMachine(0), 0
		spare.KeepTail(1)
		for i := range 30 {
			next := convtest.New(rng, shape, 1)
			if i < 2 { // pages stay small once there are several
				next[0] = next[0][:len(next[0])-1] + `,"pad":"` + strings.Repeat("x", 35_000) + `"}`
			}
			if k.step(next); rng.IntN(6) == 0 {
				k.put(randomSettings(rng, []Strategy{Budget, Budget, Manual, LastN, SkipParts}[rng.IntN(5)]))
			}
			for ; applied < len(k.log); applied++ {
				require.NoError(t, spare.Apply(uint64(applied+1), slices.Clone(k.log[applied]), new(Result)))
				if sp := spare.BeginSpill(); sp != nil {
					spare.EndSpill(sp)
				}
			}
			var v View
			spare.Lookup(talkID).View(&v)
			for _, ceiling := range []uint64{0, 1 + rng.Uint64N(800), Whole} {
				var got, want Window
				require.True(t, v.WindowFrom(k.history(&loads), ceiling, &got))
				require.True(t, k.view().WindowFrom(k.history(new(int)), ceiling, &want))
				show := func(w *Window) string {
					return fmt.Sprintln(w.StaleThinking()) + string(w.AppendFacts(nil)) + fmt.Sprint(crc32.ChecksumIEEE(w.AppendMessages(nil)))
				}
				quick := Window{IgnoreThinking: true}
				require.True(t, v.WindowFrom(k.history(new(int)), ceiling, &quick))
				require.Equal(t, string(want.AppendFacts(nil)), string(quick.AppendFacts(nil)), "seed %d, step %d, ceiling %d", seed, i, ceiling)
				require.Equal(t, show(&want), show(&got), "seed %d, step %d, ceiling %d, %+v %+v", seed, i, ceiling, v.Ext.Config, v.Ext.Cuts)
			}
		}
	}
	require.NotZero(t, loads, "nothing was read from history")
}

// claude checks a request as the provider's guide "Preserved thinking" says: a thinking block is
// valid if the messages before it are unchanged and no thinking between two others is missing.
type claude struct {
	prefix   map[string]uint64 // by signature: hash of the messages before it, without thinking
	previous map[string]string // by signature: the thinking block before it
	last     []string          // the previous request

	cached, all, sent int
}

// request returns the signature of the reply to a window.
func (c *claude) request(t *testing.T, w *Window, what string) string {
	from, to := w.StaleThinking()
	h, before := fnv.New64a(), ""
	var request []string
	w.Each(func(b []byte) {
		m, i := string(b), len(request)
		head, rest, thinks := strings.Cut(m, `{"type":"thinking","thinking":"Hm.","signature":"`)
		signature, rest, _ := strings.Cut(rest, `"},`)
		require.True(t, thinks == (rest != ""), "only thinking is left of %s", m)
		if i >= from && i < to {
			m = head + rest
		} else if thinks {
			if c.prefix[signature] != h.Sum64() || before != "" && before != c.previous[signature] {
				t.Fatalf("%s: message %d, with [%d, %d) stale, had something else before it: %s\n%s\nbefore: %v",
					what, i, from, to, m, w.AppendFacts(nil), convtest.Seqs(c.last))
			}
			before, c.sent = signature, c.sent+1
		}
		h.Write([]byte(head + rest))
		request = append(request, m)
	})
	equal := true
	for i, m := range request {
		_, count, _ := strings.Cut(m, `"token_count":`)
		count, _, _ = strings.Cut(count, ",")
		tokens, _ := strconv.Atoi(count)
		if equal = equal && i < len(c.last) && c.last[i] == m; equal {
			c.cached += tokens
		}
		c.all += tokens
	}
	signature := fmt.Sprintf("s%d", len(c.prefix))
	c.prefix[signature], c.previous[signature], c.last = h.Sum64(), before, request
	return signature
}

// runAgent has an agent work on tasks with up to so many steps. between is called before each task.
func runAgent(k *editor, ceiling uint64, tasks, steps int, size uint32, what string, between func()) *claude {
	c, rng := &claude{prefix: map[string]uint64{}, previous: map[string]string{}}, k.rng
	add := func(tokens uint32, m string) {
		k.live = append(k.live, shownMsg{k.append(1+rng.Uint32N(tokens), m).FirstSeq, m})
	}
	reply := func(block string) {
		w := new(Window)
		require.True(k.t, k.view().WindowFrom(k.history(new(int)), ceiling, w))
		signature := c.request(k.t, w, fmt.Sprintf("%s, seq %d, %+v, %+v", what, k.view().Last, k.view().Ext.Config, k.view().Ext.Cuts))
		add(size, `{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"`+signature+`"},`+block+`]}`)
	}
	for task := range tasks {
		between()
		add(size, fmt.Sprintf(`{"role":"user","content":"Task %d"}`, task))
		for step := range rng.IntN(steps+1) * rng.IntN(2) {
			id := fmt.Sprintf("t%d_%d", task, step)
			reply(`{"type":"tool_use","id":"` + id + `","name":"look","input":{}}`)
			add(3*size, `{"role":"user","content":[{"type":"tool_result","tool_use_id":"`+id+`","content":"Found."}]}`)
		}
		reply(`{"type":"text","text":"Done."}`)
	}
	return c
}

// TestThinkingStaysValid runs an agent through cuts, summaries, edits, usage reports and changed
// settings. No request may have invalid thinking, and requests must have some.
func TestThinkingStaysValid(t *testing.T) {
	sent := 0
	for seed := range uint64(rounds(40)) {
		rng := rand.New(rand.NewPCG(seed, 35))
		put := randomSettings(rng, Strategy(seed%4))
		k := &editor{rng: rng, talk: newTalk(t, put)}
		c := runAgent(k, 0, 16, 10, 20, fmt.Sprintf("seed %d, %+v", seed, put.Policy), func() {
			n, v := len(k.live), k.view()
			if n < 4 || seed%8 < 4 {
				return
			}
			switch at := rng.IntN(n); rng.IntN(10) {
			case 0:
				k.put(randomSettings(rng, Strategy(rng.IntN(4))))
			case 1:
				k.summarize(k.live[at].seq, toldSummary)
			case 2:
				text := k.live[at].text[:len(k.live[at].text)-1] + fmt.Sprintf(`,"edit%d":1}`, k.index)
				k.live[at] = shownMsg{k.edit(Edit{Replaces: []uint64{k.live[at].seq}}, text).FirstSeq, text}
			case 3:
				k.edit(Edit{Removed: []uint64{k.live[at].seq}})
				k.live = slices.Delete(k.live, at, at+1)
			case 4:
				at = n - 1 - rng.IntN(3)
				place, _ := v.Ext.Edits.Place(k.live[at].seq)
				k.edit(Edit{Cut: place})
				k.live = k.live[:at]
			case 5:
				a, _ := k.refilled(0)
				k.apply(EncodeReportUsage(nil, talkID, a.Used, a.Used+rng.Uint64N(10)))
			}
		})
		sent += c.sent
	}
	require.Greater(t, sent, 20*rounds(40))
}

// TestAgentRunsAreCached measures the prompt cache for requests without their stale thinking.
func TestAgentRunsAreCached(t *testing.T) {
	for name, policy := range map[string]Policy{
		"default":                         DefaultPolicy(),
		"budget":                          budgetPolicy(legacy.Retention{}),
		"keep_first":                      budgetPolicy(legacy.Retention{First: 1}),
		"max_tool_result_tokens":          budgetPolicy(legacy.Retention{MaxResult: 100}),
		"keep_tool_results":               budgetPolicy(legacy.Retention{Results: 4}),
		"usage reports":                   budgetPolicy(legacy.Retention{}),
		"usage reports and budget_tokens": {Strategy: Manual},
	} {
		t.Run(name, func(t *testing.T) {
			budget, ceiling := uint64(8000), uint64(0)
			if strings.HasSuffix(name, "budget_tokens") {
				budget, ceiling = 1_000_000, 8000
			}
			k := &editor{rng: rand.New(rand.NewPCG(1, 36)), talk: newTalk(t, settings(budget, policy))}
			c := runAgent(k, ceiling, 40, 24, 70, name, func() {
				if strings.HasPrefix(name, "usage reports") {
					a, _ := k.refilled(ceiling)
					ours := k.view().Ext.Usage.ours(a.Used)
					k.apply(EncodeReportUsage(nil, talkID, a.Used, 500+ours+k.rng.Uint64N(40)))
				}
			})
			share := float64(c.cached) / float64(c.all)
			t.Logf("%.1f%% cached, %d thinking blocks sent in %d requests", 100*share, c.sent, len(c.prefix))
			require.Greater(t, share, 0.9)
			require.Greater(t, c.sent, 3*len(c.prefix))
		})
	}
}

// spare returns the view of a replica that keeps as few messages in memory as it may, after a
// restart.
func (k *talk) spare() *View {
	m := NewMachine(0)
	m.KeepTail(1)
	for i, cmd := range k.log {
		require.NoError(k.t, m.Apply(uint64(i+1), slices.Clone(cmd), new(Result)))
		if sp := m.BeginSpill(); sp != nil {
			m.EndSpill(sp)
		}
	}
	m.BeginSnapshot(k.index, 1)
	var v View
	loadCaptured(k.t, m.CaptureSome(10)).Lookup(talkID).View(&v)
	require.Greater(k.t, v.First, uint64(1))
	return &v
}

// addExchanges appends plain exchanges of 20 tokens. The first ones are long, since pages stay
// small once there are several.
func (k *talk) addExchanges(n int) {
	for range n {
		pad := ""
		if len(k.msgs) < 4 {
			pad = strings.Repeat("x", 35_000)
		}
		k.append(10, `{"role":"user","content":"Go on.`+pad+`"}`)
		k.append(10, `{"role":"assistant","content":"Done."}`)
	}
}

// TestReplicasAgreeOnCompactions has a provider's compaction that is older than the stored window,
// and so in the memory of only some replicas.
func TestReplicasAgreeOnCompactions(t *testing.T) {
	const item = `{"type":"compaction","encrypted_content":"e30="}`
	for _, distance := range []int{30, 200} {
		k := &editor{rng: rand.New(rand.NewPCG(1, 1)), talk: newTalk(t, settings(400, budgetPolicy(legacy.Retention{})))}
		compare := func(what string) {
			spare := k.spare()
			for _, ceiling := range []uint64{0, 100, 500, 1500, Whole} {
				var got Window
				require.True(t, spare.WindowFrom(k.history(new(int)), ceiling, &got))
				_, want := k.refilled(ceiling)
				require.Equal(t, string(want.AppendFacts(nil)), string(got.AppendFacts(nil)), "%s, distance %d, ceiling %d", what, distance, ceiling)
			}
		}
		k.addExchanges(3)
		first := k.append(5, item).FirstSeq
		k.addExchanges(distance)
		require.Contains(t, k.seqsAt(0), int(first))
		k.append(10, `{"role":"user","content":"More."}`)
		second := k.append(5, item).FirstSeq
		compare("a newer one in the newest step")
		k.addExchanges(distance)
		compare("a newer one")
		require.NotContains(t, k.seqsAt(0), int(first))
		k.edit(Edit{Removed: []uint64{second}})
		compare("the newer one removed")
		k.edit(Edit{Replaces: []uint64{first + 2}}, item)
		compare("one in the place of a message that was cut")
	}
}

// TestRestoreKeepsCuts restores a context whose first messages have left memory.
func TestRestoreKeepsCuts(t *testing.T) {
	k := newTalk(t, settings(400, budgetPolicy(legacy.Retention{})))
	k.addExchanges(100)
	var v View
	p := k.m.Lookup(talkID).Portable(&v)
	for first := v.LiveFrom - 3; first <= v.LiveFrom; first++ {
		restored, err := RestoreMachine(Of(talkID), &PortableShard{Rules: RulesKeep})
		require.NoError(t, err)
		require.NoError(t, restored.Restore(&p, v.AppendStored(nil, first, v.Last, 1<<30)))
		var again View
		restored.Lookup(talkID).View(&again)
		for ceiling := uint64(100); ceiling < 1000; ceiling += 70 {
			var got Window
			require.True(t, again.WindowFrom(k.history(new(int)), ceiling, &got))
			_, want := k.refilled(ceiling)
			require.Equal(t, string(want.AppendFacts(nil)), string(got.AppendFacts(nil)), "from %d, ceiling %d", first, ceiling)
		}
	}
}
