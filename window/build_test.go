package window

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/memfind"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// chat is one context with the policy "manual" and a budget of 1,000.
type chat struct {
	t          *testing.T
	machine    *state.Machine
	index      uint64
	cacheBytes atomic.Int64
}

var chatID = []byte("c")

func newChat(t *testing.T) *chat {
	c := &chat{t: t, machine: state.NewMachine(0)}
	c.machine.UseCache(message.NewCache(64<<20, &c.cacheBytes))
	c.apply(state.EncodeRaiseRules(nil, state.NewestRules))
	policy := state.Policy{Strategy: state.Manual, Config: []byte("{}")}
	c.apply(state.EncodePut(nil, &state.Put{ID: chatID, HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: policy}))
	return c
}

func (c *chat) apply(cmd []byte) {
	c.index++
	var res state.Result
	require.NoError(c.t, c.machine.Apply(c.index, cmd, &res))
	require.Equal(c.t, state.CodeOK, res.Code)
}

func fields(role, text string) []byte { return fmt.Appendf(nil, `"role":%q,"content":%q`, role, text) }

func appendCommand(fields []byte, tokens uint32) []byte {
	cmd := state.BeginAppend(nil, state.AppendHeader{ID: chatID, Count: 1})
	return state.AppendMessage(cmd, &state.Message{Fields: fields, Tokens: tokens})
}

func (c *chat) add(role, text string, tokens uint32) {
	c.apply(appendCommand(fields(role, text), tokens))
}

func (c *chat) view() *state.View {
	var v state.View
	c.machine.Lookup(chatID).View(&v)
	return &v
}

func (c *chat) build(r Request) (*Window, error) {
	var w Window
	return &w, w.Build(c.view(), nil, &r)
}

func texts(t *testing.T, w *Window) (list []string) {
	var response struct{ Messages []struct{ Content string } }
	body := append(w.AppendMessages([]byte("{")), '}')
	require.NoError(t, json.Unmarshal(body, &response), "%s", body)
	for _, m := range response.Messages {
		list = append(list, m.Content)
	}
	return list
}

func TestBudgetIsAHardLimitOfEveryRequest(t *testing.T) {
	c := newChat(t)
	c.add("user", "a long question", 500)
	instructions := [][]byte{state.StoredLike(nil, fields("system", "be brief"), 10)}
	for name, test := range map[string]struct {
		request Request
		needed  uint64
	}{
		"read":         {Request{}, 500},
		"recall":       {Request{Recall: 20}, 500},
		"tools":        {Request{Turn: Turn{Tokens: 30}}, 530},
		"instructions": {Request{Turn: Turn{Instructions: instructions, Tokens: 10}}, 510},
	} {
		r := test.request
		for _, r.Budget = range []uint64{50, test.needed - 1} {
			_, err := c.build(r)
			require.Equal(t, &BudgetError{Budget: r.Budget, Needed: test.needed}, err, name)
		}
		r.Budget = test.needed
		w, err := c.build(r)
		require.NoError(t, err, name)
		require.Contains(t, texts(t, w), "a long question", name)
	}
}

func TestTheNewestMessageMayExceedTheBudgetOfTheContext(t *testing.T) {
	c := newChat(t)
	c.add("user", "a paste", 5000)
	for _, r := range []Request{{}, {Recall: 20}, {Turn: Turn{Tokens: 30}}} {
		w, err := c.build(r)
		require.NoError(t, err)
		require.Contains(t, string(w.AppendFacts(nil)), `"over_budget":true`)
	}
	_, err := c.build(Request{Turn: Turn{Tokens: 1000}})
	require.Equal(t, &OverheadError{Tokens: 1000, Budget: 1000}, err)
}

func TestInstructionsReplaceTheStoredOnes(t *testing.T) {
	c := newChat(t)
	c.apply(appendCommand(fmt.Appendf(fields("system", "old"), ",%s", InstructionsMark), 100))
	c.add("user", "question", 10)
	turn := Turn{Instructions: [][]byte{state.StoredLike(nil, fields("system", "new"), 100)}, Tokens: 100}
	for _, format := range []string{"", "openai"} {
		w, err := c.build(Request{Budget: 110, Turn: turn, Render: message.Options{Format: format}})
		require.NoError(t, err)
		require.Equal(t, []string{"new", "question"}, texts(t, w))
	}
}

func TestReplacedInstructionsTakeNoRoom(t *testing.T) {
	k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
	k.append(900, `{"role":"system","content":"old",`+InstructionsMark+`}`)
	k.append(500, `{"role":"user","content":"paste"}`)
	k.append(10, `{"role":"assistant","content":"reply"}`, `{"role":"user","content":"question"}`)
	turn := Turn{Instructions: [][]byte{state.StoredLike(nil, fields("system", "new"), 10)}, Tokens: 10}
	w := new(Window)
	require.NoError(t, w.Build(k.view(), k.history(new(int)), &Request{Budget: 600, Turn: turn}))
	require.Equal(t, []string{"new", "paste", "reply", "question"}, texts(t, w))
	require.EqualValues(t, 530, w.Used())
}

func TestQuotationStandsAtItsIndexAndStaysOutOfTheCache(t *testing.T) {
	c := newChat(t)
	c.add("user", "a", 1)
	c.add("assistant", "b", 1)
	quotation := state.StoredLike(nil, fields("user", "quoted"), 5)
	for at, want := range [][]string{{"quoted", "a", "b"}, {"a", "quoted", "b"}, {"a", "b", "quoted"}} {
		for _, format := range []string{"", "openai"} {
			w, err := c.build(Request{Recall: 10, Render: message.Options{Format: format}})
			require.NoError(t, err)
			w.Quote(Quotation{Message: quotation, Tokens: 5, At: at})
			require.Equal(t, want, texts(t, w))
			require.EqualValues(t, 7, w.Used())
			require.False(t, memfind.Has(c.view().Cache(), "quoted"))
		}
	}
	require.Positive(t, c.cacheBytes.Load(), "the other messages have a plan")
}

// A purge clears the cache when it is applied. A read that began before must not fill it again.
func TestOutdatedViewLeavesNothingInTheCache(t *testing.T) {
	for _, previews := range []bool{false, true} {
		c := newChat(t)
		c.add("user", "secret", 1)
		v := c.view()
		if previews {
			after, _ := v.Preview(state.NewestRules, appendCommand(fields("assistant", "reply"), 1))
			v = &after
		}
		render := func() {
			var w Window
			require.NoError(t, w.Build(v, nil, &Request{Render: message.Options{Format: "openai"}}))
			require.Contains(t, texts(t, &w), "secret")
		}
		render()
		require.Positive(t, c.cacheBytes.Load())

		c.apply(state.BeginEdit(nil, &state.Edit{AppendHeader: state.AppendHeader{ID: chatID}, Seen: 1, Removed: []uint64{1}}))
		render()
		require.Zero(t, c.cacheBytes.Load(), "preview: %t", previews)
	}
}

func TestFactsJSON(t *testing.T) {
	k := newTalk(t, settings(100, state.Policy{Strategy: state.Manual}))
	facts := func(ceiling uint64) string { return string(build(t, k.view(), nil, ceiling).AppendFacts(nil)) }
	require.Equal(t, `,"used_tokens":0,"needs_compaction":false,"stable_messages":0,"segments":[]`, facts(0))

	k.append(10, `{"role":"system","content":"Be kind."}`)
	k.addExchanges(2)
	k.append(10, `{"role":"user","content":"And now?"}`)
	require.Equal(t, `,"used_tokens":60,"needs_compaction":false,"stable_messages":6,`+
		`"segments":[{"type":"live","from_seq":1,"to_seq":6}]`, facts(0))
	// Under a lower ceiling the oldest go, and needs_compaction looks at the whole window.
	require.Equal(t, `,"used_tokens":20,"needs_compaction":true,"truncated":4,"stable_messages":1,`+
		`"segments":[{"type":"live","from_seq":1,"to_seq":1},{"type":"live","from_seq":6,"to_seq":6}]`, facts(25))

	k.summarize(3, toldSummary)
	require.Equal(t, `,"used_tokens":50,"needs_compaction":false,"stable_messages":5,"segments":[{"type":"live","from_seq":1,"to_seq":1},`+
		`{"type":"summary","from_seq":2,"to_seq":3},{"type":"live","from_seq":4,"to_seq":6}]`, facts(0))
}
