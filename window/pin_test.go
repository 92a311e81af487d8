package window

import (
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// say appends a message for each word. The first letter tells what it is: a question, a reply, a long reply, the
// system's, or a tool step.
func (k *talk) say(words string) {
	for word := range strings.FieldsSeq(words) {
		switch word[0] {
		case 'Q':
			k.append(10, `{"role":"user","content":"`+word+`"}`)
		case 'R':
			k.append(10, `{"role":"assistant","content":"`+word+`"}`)
		case 'L':
			k.append(100, `{"role":"assistant","content":"`+word+`"}`)
		case 'S':
			k.append(10, `{"role":"system","content":"`+word+`"}`)
		default:
			k.append(10, `{"role":"assistant","content":"call","tool_calls":[{"id":"`+word+`","type":"function","function":{"name":"f","arguments":"{}"}}]}`)
			k.append(300, `{"role":"tool","tool_call_id":"`+word+`","content":"result"}`)
		}
	}
}

// beginning returns the first words that a model reads, with "-" for a note.
func (k *talk) beginning(v *state.View, words int) string {
	var said []string
	w := buildAs(k.t, v, k.history(new(int)), 0, message.Options{Format: "openai"})
	w.each(func(json []byte, _ uint64) {
		said = append(said, jsonscan.String(jsonscan.Lookup(json, "content")))
	}, func(notes []message.StandIn) {
		for range notes {
			said = append(said, "-")
		}
	})
	return strings.Join(said[:words], " ")
}

func pinningTalk(t *testing.T) *talk {
	policy := budgetPolicy(state.Retention{})
	policy.SetDefaultPin(1)
	return newTalk(t, settings(1000, policy))
}

func TestFirstExchangeStays(t *testing.T) {
	const summary = `{"role":"user","content":"sum"}`
	for _, c := range []struct{ first, cut, summarized string }{
		{"Q1 R1", "Q1 R1 Q", "Q1 R1 sum Q"},
		{"S R0 Q1 R1", "S Q1 R1 Q", "S Q1 R1 sum Q"},
		{"Q1 Q2 R1 R2", "Q1 Q2 R1 R2 Q", "Q1 Q2 R1 R2 sum Q"},
		{"Q1 t1 t2 t3 t4 t5 t6 t7 t8 R1", "Q1 R1 Q", "Q1 R1 sum Q"},
		{"Q1 L1", "Q1 - Q", "Q1 - sum Q"},
		{"Q1 t1", "Q1 - Q", "Q1 - sum Q"},
		{"Q1 Q2 Q3 Q4 Q5 Q6 Q7 Q8 Q9 R1", "Q1 - Q", "Q1 - sum Q"},
	} {
		t.Run(c.first, func(t *testing.T) {
			k := pinningTalk(t)
			k.say(c.first + strings.Repeat(" Q R", 600))
			expect := func(want string) {
				t.Helper()
				words := len(strings.Fields(want))
				require.Equal(t, want, k.beginning(k.view(), words))
				require.Equal(t, want, k.beginning(k.spare(), words), "on a replica that has only the copies")
			}
			expect(c.cut)
			for range 2 {
				require.Equal(t, state.CodeOK, k.summarize(k.view().Last-4, summary).Code)
				expect(c.summarized)
				k.say(strings.Repeat(" Q R", 100))
				expect(c.summarized)
			}
			(&editor{talk: k}).edit(state.Edit{Removed: []uint64{500}}) // withdraws the summary
			expect(c.cut)
			k.reload()
			k.same()
		})
	}
}

func TestOpenTaskFollowsItsSummary(t *testing.T) {
	k := pinningTalk(t)
	k.say("Q1 t1 t2")
	k.summarize(3, `{"role":"user","content":"sum"}`)
	require.Equal(t, "sum Q1 call", k.beginning(k.view(), 3))
	k.say("R1" + strings.Repeat(" Q R", 600))
	require.Equal(t, "sum Q1 R1 Q", k.beginning(k.view(), 4), "the order holds until the next summary")
	k.summarize(k.view().Last-4, `{"role":"user","content":"sum"}`)
	require.Equal(t, "Q1 R1 sum Q", k.beginning(k.view(), 4))
}

func TestNamedLimitHoldsBelowTheTrigger(t *testing.T) {
	for limit, least := range map[int]int{10: 9, 100: 74} {
		policy := state.Policy{Strategy: state.LastN, Limit: uint32(limit), LimitHolds: true}
		k := newTalk(t, settings(100_000, state.Policy{Strategy: state.Manual}))
		k.say(strings.Repeat(" Q R", 100))
		k.put(settings(100_000, policy))
		require.Len(t, k.seqsAt(0), limit, "before any append")
		starts := map[int]bool{}
		for range 100 {
			k.say("Q R")
			seqs := k.seqsAt(0)
			require.LessOrEqual(t, len(seqs), limit)
			require.GreaterOrEqual(t, len(seqs), least)
			starts[seqs[0]] = true
		}
		if limit == 100 {
			require.Less(t, len(starts), 12, "a large limit cuts in blocks")
		}
	}
}

func TestPinnedQuestionGetsNoLaterReply(t *testing.T) {
	for limit := range uint32(6) {
		for _, strategy := range []state.Strategy{state.LastN, state.SkipParts} {
			policy := state.Policy{Strategy: strategy, Limit: 5 + limit, LimitHolds: true, Retention: state.Retention{First: 1}}
			k := newTalk(t, settings(100_000, state.Policy{Strategy: state.Manual}))
			k.say("Q1 R1" + strings.Repeat(" Q R R", 10) + " Q")
			k.put(settings(100_000, policy))
			for _, word := range strings.Fields("R Q R R Q R Q") {
				require.Equal(t, "Q1 - Q", k.beginning(k.view(), 3), "limit %d, before %s", policy.Limit, word)
				k.say(word)
			}
		}
	}
}
