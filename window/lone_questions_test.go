package window

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// talkOf stores a chat in Anthropic's shape, with a budget of 1,000 tokens. Each letter is a question,
// a reply, a tool step of two messages, or a run that the user has steered. Capitals are long.
func talkOf(t *testing.T, letters string, r state.Retention) *talk {
	k := newTalk(t, settings(1000, budgetPolicy(r)))
	sizes := map[rune]uint32{'q': 10, 'Q': 990, 'r': 20, 'R': 400}
	for i, letter := range letters {
		switch letter {
		case 'q', 'Q':
			k.append(sizes[letter], asQuestion.json(0))
		case 'r', 'R':
			k.append(sizes[letter], `{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"s"},{"type":"text","text":"Done."}]}`)
		case 'T':
			k.append(10, fmt.Sprintf(`{"role":"assistant","content":[{"type":"tool_use","id":"c%d","name":"f","input":{}}]}`, i))
			k.append(650, fmt.Sprintf(`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c%d","content":"Found."}]}`, i))
		case 'S':
			steps := slices.Insert(loopOf(2, 100), 2, `{"type":"steering-message","id":"s","parts":[{"type":"text","text":"In euros."}]}`)
			k.growRun(nil, append(steps, `{"type":"text","text":"`+strings.Repeat("x", 1600)+`"}`))
		}
	}
	return k
}

// windowWithNotes returns the window of a reader that adds the notes.
func (k *talk) windowWithNotes() (a answer) {
	var w Window
	require.NoError(k.t, w.Build(k.view(), k.history(new(int)), &Request{KeepOpenCalls: true}))
	require.NoError(k.t, json.Unmarshal([]byte(response(&w)), &a))
	return a
}

func TestPlainWindowHasNoLoneQuestion(t *testing.T) {
	for name, c := range map[string]struct {
		chat         string
		pinned       uint32
		noted, plain []int
	}{
		"a cut reply":                  {"qR qr qR qr qT", 0, []int{1, 3, 4, 5, 7, 8, 9, 10, 11}, []int{3, 4, 7, 8, 9, 10, 11}},
		"a pinned question":            {"qR qR qr qT", 1, []int{1, 3, 5, 6, 7, 8, 9}, []int{1, 5, 6, 7, 8, 9}},
		"the previous question":        {"qr qR qT", 0, []int{1, 2, 3, 5, 6, 7}, []int{1, 2, 5, 6, 7}},
		"questions that share a reply": {"qT q qR qr qT", 0, []int{1, 4, 5, 7, 8, 9, 10, 11}, []int{7, 8, 9, 10, 11}},
		"a task that is still open":    {"qR qT qT qT", 0, []int{1, 3, 6, 9, 10, 11}, []int{3, 6, 9, 10, 11}},
		"a reply cannot begin":         {"qR Qr qT", 0, []int{1, 4, 5, 6, 7}, []int{5, 6, 7}},
		"a steered run":                {"qS qr qT", 0, []int{1, 2, 3, 4, 5, 6, 7}, []int{3, 4, 5, 6, 7}},
	} {
		t.Run(name, func(t *testing.T) {
			k := talkOf(t, c.chat, state.Retention{First: c.pinned})
			read := func(r Request) (a answer, body string) {
				var w Window
				require.NoError(t, w.Build(k.view(), k.history(new(int)), &r))
				body = response(&w)
				require.NoError(t, json.Unmarshal([]byte(body), &a))
				return a, body
			}
			noted := k.windowWithNotes()
			require.Equal(t, c.noted, convtest.Seqs(noted.texts()))

			plain, body := read(Request{})
			require.Equal(t, c.plain, convtest.Seqs(plain.texts()))
			require.Equal(t, noted.Needs, plain.Needs)
			require.Equal(t, c.pinned > 0, strings.Contains(body, "omitted_replies"))

			whole, _ := read(Request{Whole: true})
			require.Equal(t, c.plain, convtest.Seqs(whole.texts()))
		})
	}
}

// checkPlain compares a read without stand-ins with noted, the same read with them.
func (a *author) checkPlain(noted *got, ceiling uint64) {
	want := got{Used: noted.Used, OverBudget: noted.OverBudget, Truncated: noted.Truncated}
	want.Used -= noted.noteTokens()
	for _, i := range noted.served {
		if i >= 0 && a.isLone(noted, i) {
			want.Used -= a.c.msgs[i].tokens
			if i >= a.c.covered { // otherwise the summary stands for it
				want.Truncated++
			}
			a.applied["a lone question goes"]++
		} else {
			want.served = append(want.served, i)
		}
	}
	require.Equal(a.t, want, a.readWith(&Request{Budget: ceiling}), "seed %d, ceiling %d: %v", a.seed, ceiling, &a.c)
}

// isLone reports whether message i is a question, and a note stands for the first final reply after it.
// A reply that a summary has replaced does not count, since no read has cut it.
func (a *author) isLone(g *got, i int) bool {
	c := &a.c
	if c.msgs[i].role != asQuestion {
		return false
	}
	for end := i + 1; end < len(c.msgs); end++ {
		if c.msgs[end].role == asQuestion && c.replyBefore(end) < end && !a.isReplaced(end-1) {
			return slices.Contains(g.noted, c.questionBefore(end))
		}
	}
	return false
}

// isReplaced reports whether the summary covers message i, and has no copy of it at its side.
func (a *author) isReplaced(i int) bool {
	isCopy := func(m ring.HeadMsg) bool { return m.Seq == a.c.msgs[i].seq }
	return i < a.c.covered && !slices.ContainsFunc(a.view().Ext.Head.Msgs, isCopy)
}
