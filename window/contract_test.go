package window

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// The oracle in this file knows the contract of docs/window.md, and the role and size of each
// message that the test has written. It uses nothing of the selector or the tally.

type role string

const (
	asSystem   role = "system"
	asQuestion role = "question"
	asCall     role = "call"
	asResult   role = "result"
	asReply    role = "reply"
)

type written struct {
	role   role
	tokens uint64
}

// transcript is a conversation. The message at index i has the seq i+1.
type transcript struct {
	msgs    []written
	keep    float64 // the share of the budget that a cut aims for
	limit   int     // of last_n and skip_parts, else 0
	strips  bool    // skip_parts may have removed the tool steps of earlier exchanges
	covered int     // messages that the summary covers
	summary uint64  // its tokens
}

func (c *transcript) String() string {
	text := fmt.Sprintf("summary of %d through %d:", c.summary, c.covered)
	for i, m := range c.msgs {
		text += fmt.Sprintf(" %d:%s=%d", i+1, m.role, m.tokens)
	}
	return text
}

// got is a window as the oracle sees it.
type got struct {
	Messages []struct {
		Seq int
	}
	Used       uint64 `json:"used_tokens"`
	OverBudget bool   `json:"over_budget"`
	Truncated  int
}

func (g *got) has(i int) bool {
	return slices.ContainsFunc(g.Messages, func(m struct{ Seq int }) bool { return m.Seq == i+1 })
}

func (g *got) hasSummary() bool { return g.has(-1) }

func (c *transcript) tokens(lo, hi int) (n uint64) {
	for _, m := range c.msgs[lo:hi] {
		n += m.tokens
	}
	return n
}

// lead returns the number of system messages at the start.
func (c *transcript) lead() (n int) {
	for n < len(c.msgs) && c.msgs[n].role == asSystem {
		n++
	}
	return n
}

// questionBefore returns the last question before an index, or -1.
func (c *transcript) questionBefore(i int) int {
	for i--; i >= 0 && c.msgs[i].role != asQuestion; i-- {
	}
	return i
}

// newestStep returns the start of the last call with its result, or of the last reply. After a
// question it is the end of the conversation.
func (c *transcript) newestStep() int {
	switch last := len(c.msgs) - 1; c.msgs[last].role {
	case asResult:
		return last - 1
	case asCall, asReply:
		return last
	}
	return len(c.msgs)
}

// lacks reports whether g lacks one of the messages [lo, hi) that no summary covers and that
// skip_parts has to leave.
func (c *transcript) lacks(g *got, lo, hi int) bool {
	running := c.questionBefore(len(c.msgs))
	for i := max(lo, c.covered); i < hi; i++ {
		stripped := c.strips && i < running && (c.msgs[i].role == asCall || c.msgs[i].role == asResult)
		if !stripped && !g.has(i) {
			return true
		}
	}
	return false
}

// available reports whether neither a summary nor the policy's limit removes a message. The
// question of an exchange that the limit cuts takes one place.
func (c *transcript) available(i int) bool {
	return i >= c.covered && (c.limit == 0 || len(c.msgs)-i < c.limit)
}

// violation returns the first rule that g breaks, or "". applied counts the rules that had a say.
func (c *transcript) violation(g *got, budget uint64, applied map[string]int) string {
	n, lead, step := len(c.msgs), c.lead(), c.newestStep()
	question := c.questionBefore(n)

	// Rule 4.
	missing := 0
	for i := c.covered; i < n; i++ {
		if !g.has(i) {
			missing++
		}
	}
	if c.summary > 0 && !g.hasSummary() {
		missing++
	}
	if g.Truncated != missing {
		return fmt.Sprintf("4: %d messages are left out", missing)
	}

	// Rule 1.
	for i := range lead {
		if !g.has(i) {
			return "1: a system message is missing"
		}
	}
	if question < 0 {
		return ""
	}
	finished := c.covered == n && c.msgs[n-1].role == asReply
	if !finished && !g.has(question) {
		return "1: the newest question is missing"
	}
	if c.lacks(g, step, n) {
		return "1: the newest step is missing"
	}
	if c.covered > step {
		return "" // a worker has chosen to summarize the newest step
	}
	system := c.tokens(0, lead)
	least := system + c.msgs[question].tokens + c.tokens(step, n)
	if g.OverBudget != (least > budget) || g.Used > max(budget, least) {
		return fmt.Sprintf("1: %d tokens must stay", least)
	}
	if least+c.summary <= budget && c.summary > 0 && !g.hasSummary() {
		applied["the summary makes room"]++
		previous := c.questionBefore(question)
		if previous < 0 || !g.has(previous) || g.Used+c.summary <= budget {
			return "the summary is missing, and not for the sake of the previous exchange"
		}
	}
	var summary uint64
	if g.hasSummary() {
		summary = c.summary
	}

	// Rule 2.
	if previous := c.questionBefore(question); previous >= 0 && c.available(previous) {
		fits := system+summary+c.tokens(previous, n) <= budget
		// Only a question and its reply displace the summary.
		fits = fits || question-previous <= 2 && system+c.tokens(previous, n) <= budget
		// It also fits if a cut in the current exchange has left room for it.
		fits = fits || !g.has(previous) && g.Used+c.tokens(previous, question) <= budget
		if fits && c.lacks(g, previous, question) {
			return "2: the previous exchange fits"
		}
		if fits && missing > 0 {
			applied["the previous exchange stays"]++
		}
	}
	if reply := question - 1; reply >= lead && c.msgs[reply].role == asReply && c.available(reply) {
		fits := least+summary+c.msgs[reply].tokens <= budget
		if fits && !g.has(reply) {
			return "2: the previous reply fits"
		}
		if fits && !g.has(reply-1) {
			applied["the previous reply stays"]++
		}
	}

	// Rule 3.
	if float64(g.Used+1) >= c.keep*float64(budget)/2 || missing == 0 {
		return ""
	}
	applied["a cut leaves less than half"]++
	for end := n; c.questionBefore(end) >= 0; end = c.questionBefore(end) {
		older := c.questionBefore(end)
		if !c.lacks(g, older, end) {
			continue
		}
		size := system + summary + c.tokens(older, n)
		if older == question && question > 0 && g.has(question-1) {
			size += c.msgs[question-1].tokens // rule 2 comes first
		}
		if c.available(older) && size <= budget {
			return fmt.Sprintf("3: the exchange of seq %d fits", older+1)
		}
		break
	}
	return ""
}

// anySize returns a size from one token to twice the budget. A share of them is large.
func anySize(rng *rand.Rand, budget uint64, large float64) uint64 {
	if rng.Float64() < large {
		return 1 + rng.Uint64N([]uint64{budget / 2, budget, 2 * budget}[rng.IntN(3)])
	}
	return uint64(math.Pow(float64(budget)/8, rng.Float64()))
}

// nextRole returns a role that may follow the messages so far.
func (c *transcript) nextRole(rng *rand.Rand, steps float64) role {
	last := asSystem
	if len(c.msgs) > 0 {
		last = c.msgs[len(c.msgs)-1].role
	}
	switch {
	case last == asSystem && len(c.msgs) < 2 && rng.IntN(2) == 0:
		return asSystem
	case last == asCall:
		return asResult
	case last == asSystem, last == asReply, rng.IntN(20) == 0: // the user need not wait for a reply
		return asQuestion
	case rng.Float64() < steps:
		return asCall
	}
	return asReply
}

func (r role) json(seq int) string {
	switch r {
	case asSystem:
		return `{"role":"system","content":"Rules."}`
	case asQuestion:
		return `{"role":"user","content":"Go on."}`
	case asCall:
		return fmt.Sprintf(`{"role":"assistant","content":null,"tool_calls":[{"id":"c%d","type":"function","function":{"name":"f","arguments":"{}"}}]}`, seq)
	case asResult:
		return fmt.Sprintf(`{"role":"tool","tool_call_id":"c%d","content":"Found."}`, seq-1)
	}
	return `{"role":"assistant","content":"Done."}`
}

func (k *talk) got(ceiling uint64) (g got) {
	body := response(buildAs(k.t, k.view(), k.history(new(int)), ceiling, message.Options{}))
	require.NoError(k.t, json.Unmarshal([]byte(body), &g))
	return g
}

// storeSummary stores a summary of so many tokens through a seq.
func (k *talk) storeSummary(through, tokens uint64) {
	cmd := state.BeginSummarize(nil, state.AppendHeader{ID: talkID, Count: 1, Through: through})
	res := k.apply(state.AppendMessage(cmd, k.message(toldSummary, uint32(tokens))))
	require.Equal(k.t, state.CodeOK, res.Code)
}

// plan returns where the summarizer's next claim would end, 0 for no claim.
func (k *talk) plan(limit uint64) uint64 {
	through, err := new(Window).PlanClaim(k.view(), k.history(new(int)), limit, 0)
	require.NoError(k.t, err)
	return through
}

func contractPolicies() []state.Policy {
	summarize := budgetPolicy(state.Retention{})
	summarize.Summarize = true
	return []state.Policy{
		budgetPolicy(state.Retention{}),
		{Strategy: state.Budget, Limit: 500_000_000},
		{Strategy: state.Budget, Limit: 900_000_000},
		summarize,
		{Strategy: state.Manual},
		state.DefaultPolicy(),
		{Strategy: state.LastN, Limit: 12},
		{Strategy: state.SkipParts, Limit: 30, SkipKinds: state.DefaultSkipKinds()},
	}
}

// TestContract checks the window after each message, and after each summary.
func TestContract(t *testing.T) {
	const budget = 1000
	applied := map[string]int{}
	for seed := range seeds(240) {
		rng := rand.New(rand.NewPCG(seed, 61))
		policy := contractPolicies()[seed%8]
		k := newTalk(t, settings(budget, policy))
		c := &transcript{keep: 0.7, strips: policy.Strategy == state.SkipParts}
		if policy.Strategy == state.Budget {
			c.keep = float64(policy.Limit) / state.RatioOne
		}
		if policy.CountsMessages() {
			c.limit = int(policy.Limit)
		}
		check := func() (own got) {
			for _, ceiling := range []uint64{50 + rng.Uint64N(2*budget), budget} {
				own = k.got(ceiling)
				if broken := c.violation(&own, ceiling, applied); broken != "" {
					t.Fatalf("seed %d, %s, ceiling %d: rule %s\n%+v\n%v", seed, policy.Name(), ceiling, broken, own, c)
				}
			}
			return own
		}
		summarize := func(through uint64) {
			c.covered, c.summary = int(through), 1+rng.Uint64N(budget/4)
			k.storeSummary(through, c.summary)
			check()
		}
		large := []float64{0.03, 0.1, 0.4}[rng.IntN(3)]
		steps := []float64{0, 0.5, 0.9}[rng.IntN(3)]
		hasWorker := rng.IntN(3) == 0
		for range 80 {
			m := written{c.nextRole(rng, steps), anySize(rng, budget, large)}
			if m.role == asSystem && rng.IntN(8) > 0 {
				m.tokens = m.tokens/10 + 1 // otherwise few conversations would fit at all
			}
			c.msgs = append(c.msgs, m)
			k.append(uint32(m.tokens), m.role.json(len(c.msgs)))
			before := check()

			if policy.Summarize {
				if through := k.plan(budget); through > 0 {
					summarize(through)
					c.requireSpared(t, &before, k.got(1<<40), seed)
					applied["the planner claims"]++
				}
				continue
			}
			// A worker may end its summary anywhere. The oracle does not model a split step.
			through := 1 + rng.IntN(len(c.msgs))
			if hasWorker && rng.IntN(8) == 0 && through > max(c.covered, c.lead()) && c.msgs[through-1].role != asCall {
				summarize(uint64(through))
			}
		}
	}
	for _, rule := range []string{
		"the previous exchange stays", "the previous reply stays", "a cut leaves less than half", "the summary makes room", "the planner claims",
	} {
		require.Greater(t, applied[rule], 10, "the generator hardly reaches this case: %s", rule)
	}
}

// requireSpared checks that the planner's summary has left what the contract had kept before it.
func (c *transcript) requireSpared(t *testing.T, before *got, after got, seed uint64) {
	n := len(c.msgs)
	require.LessOrEqual(t, c.covered, min(c.newestStep(), n-1), "seed %d: %v", seed, c)
	question := c.questionBefore(n)
	previous := c.questionBefore(question)
	hasAll := func(lo, hi int) bool {
		for i := lo; i < hi; i++ {
			if !before.has(i) {
				return false
			}
		}
		return true
	}
	first := question
	switch {
	case previous < 0, !hasAll(question, n):
		// Nothing else can make room for the steps of the current exchange.
	case hasAll(previous, question):
		first = previous
	case c.msgs[question-1].role == asReply && before.has(question-1):
		first = question - 1
	}
	for i := max(first, 0); i < question; i++ {
		// The new summary may be larger than the old one, so a message need only be available.
		require.True(t, i >= c.covered || after.has(i), "seed %d: seq %d of %v", seed, i+1, c)
	}
}
