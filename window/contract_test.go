package window

import (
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
	asThought  role = "thought" // the reasoning of a reply; that of a call counts as a call
	asCall     role = "call"
	asResult   role = "result"
	asReply    role = "reply"
)

type written struct {
	role   role
	tokens uint64
	seq    uint64
	joined bool // it continues the step of the message before it
}

func (m written) isTool() bool { return m.role == asCall || m.role == asResult }

// transcript is the live view of a conversation.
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
		text += fmt.Sprintf(" %d:%s=%d", i, m.role, m.tokens)
	}
	return text
}

// got is a window as the oracle sees it.
type got struct {
	Used       uint64 `json:"used_tokens"`
	OverBudget bool   `json:"over_budget"`
	Truncated  int

	served []int // indexes in the transcript, ascending; -1 is the summary
	// noted are the questions after which a note stands for the reply. Used has these notes, also
	// without a format, where they only keep their room free.
	noted []int
}

func (g *got) has(i int) bool {
	_, found := slices.BinarySearch(g.served, i)
	return found
}

func (g *got) noteTokens() uint64 { return uint64(len(g.noted)) * message.ReplyStandInTokens }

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
	last := len(c.msgs) - 1
	if c.msgs[last].role == asQuestion || c.msgs[last].role == asSystem {
		return len(c.msgs)
	}
	return c.stepAround(last)
}

// stepAround returns the start of the step that has a message.
func (c *transcript) stepAround(i int) int {
	for c.msgs[i].joined {
		i--
	}
	return i
}

// replyBefore returns the start of the final reply before a question, or the question if there is none.
func (c *transcript) replyBefore(question int) int {
	if question == 0 || c.msgs[question-1].role != asReply {
		return question
	}
	return c.stepAround(question - 1)
}

// isUnfinished reports whether the exchange before a question has tool steps, but no final reply.
func (c *transcript) isUnfinished(question int) bool {
	return question > 0 && c.msgs[question-1].isTool()
}

// replyTokens returns the tokens of the final reply before a question, or of the note for a run without one.
func (c *transcript) replyTokens(question int) uint64 {
	if c.isUnfinished(question) {
		return message.ReplyStandInTokens
	}
	return c.tokens(c.replyBefore(question), question)
}

// missingTokens returns the tokens of the messages [lo, hi) that g does not have.
func (c *transcript) missingTokens(g *got, lo, hi int) (n uint64) {
	for i := lo; i < hi; i++ {
		if !g.has(i) {
			n += c.msgs[i].tokens
		}
	}
	return n
}

// lacks reports whether g lacks one of the messages [lo, hi) that no summary covers and that
// skip_parts has to leave.
func (c *transcript) lacks(g *got, lo, hi int) bool {
	running := c.questionBefore(len(c.msgs))
	for i := max(lo, c.covered); i < hi; i++ {
		stripped := c.strips && i < running && c.msgs[i].isTool()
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
	reply := c.replyBefore(question)
	if previous := c.questionBefore(question); previous >= 0 && c.available(previous) {
		size := c.msgs[previous].tokens + c.replyTokens(question)
		// They displace the summary if all of the running exchange then fits.
		fits := least+summary+size <= budget || system+size+c.tokens(question, n) <= budget
		if fits && (!g.has(previous) || c.lacks(g, reply, question)) {
			return "2: the previous question and reply fit"
		}
		if fits && missing > 0 {
			applied["the previous exchange stays"]++
		}
	}
	if reply < question && c.available(reply) {
		fits := least+summary+c.tokens(reply, question) <= budget
		if fits && c.lacks(g, reply, question) {
			return "2: the previous reply fits"
		}
		if fits && !g.has(reply-1) {
			applied["the previous reply stays"]++
		}
	}

	if broken := c.lostDialogue(g, budget, applied); broken != "" {
		return "5: " + broken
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
		if c.available(older) && g.Used+c.missingTokens(g, older, n) <= budget {
			return fmt.Sprintf("3: the exchange at %d fits", older)
		}
		break
	}
	return ""
}

// lostDialogue is the part of violation for rule 5.
func (c *transcript) lostDialogue(g *got, budget uint64, applied map[string]int) string {
	n, step := len(c.msgs), c.newestStep()
	var olderSteps uint64 // tokens that have to make room
	servesTools := false
	for _, i := range g.served {
		if i >= c.covered && c.msgs[i].isTool() {
			servesTools = true
			if i < step {
				olderSteps += c.msgs[i].tokens
			}
		}
	}
	if !slices.ContainsFunc(c.msgs, written.isTool) {
		return c.lostPlainDialogue(g, budget, applied)
	}
	// A policy may have removed the steps that are not served, and left a chat without tools.
	limited := c.limit > 0 && n-c.covered > c.limit
	hadTools := !limited && !c.strips && slices.ContainsFunc(c.msgs[c.covered:], written.isTool)
	if !servesTools && !hadTools {
		return ""
	}

	aim := budget - budget*uint64(math.Round(100-100*c.keep))/100
	share := min(budget*30/100, aim/2)
	var questions, replies []claimant
	isPartial := false // questions that the oracle does not list may come before the replies
	for end := c.questionBefore(n); ; end = c.questionBefore(end) {
		question, reply := c.questionBefore(end), c.replyBefore(end)
		if question < 0 {
			break
		}
		// A question comes with a note, or with a reply that is no longer than that.
		note := min(c.replyTokens(end), message.ReplyStandInTokens)
		asked := claimant{question, c.msgs[question].tokens + note, g.has(question)}
		// Past a limit, the dialogue leaves in steps of a quarter of it.
		if !c.available(question) || limited && !c.available(question-c.limit/4-2) {
			if asked.served {
				questions = append(questions, asked)
			}
			isPartial = true
			continue
		}
		hasReply := c.missingTokens(g, reply, end) == 0
		if c.isUnfinished(end) {
			hasReply = g.has(end - 1) // any step shows that the model has acted
		}
		noted := slices.Contains(g.noted, question)
		if noted != (g.has(question) && !hasReply) {
			return fmt.Sprintf("the question at %d needs either its reply or a note", question)
		}
		if noted {
			applied["a note stands for a reply"]++
		}
		if g.has(question) && n-end > 2000 {
			applied["the dialogue outlasts 1,000 steps"]++
		}
		questions = append(questions, asked)
		if g.has(question) && reply < end {
			replies = append(replies, claimant{reply, c.tokens(reply, end) - note, hasReply})
		}
	}

	var taken uint64
	skipped := false
	for i, m := range slices.Concat(questions, replies) {
		skipped = skipped || isPartial && i >= len(questions)
		switch {
		case m.tokens > share:
			applied["a message exceeds the share"]++
		case m.served:
			taken += m.tokens
			if skipped && i < len(questions) {
				applied["a question outlasts a newer one"]++
			}
		case taken+m.tokens <= share && g.Used-olderSteps+m.tokens <= budget:
			return fmt.Sprintf("the message at %d is within the share", m.index)
		case !skipped && g.Used+m.tokens <= aim:
			return fmt.Sprintf("the message at %d fits below keep", m.index)
		default:
			applied["the dialogue fills its room"]++
			skipped = true
		}
	}
	return ""
}

// lostPlainDialogue is lostDialogue for a chat without tools. Only a message above the budget leaves a gap there.
func (c *transcript) lostPlainDialogue(g *got, budget uint64, applied map[string]int) string {
	n := len(c.msgs)
	running := c.questionBefore(n)
	oversized := running - 1
	for oversized >= c.covered && c.msgs[oversized].tokens <= budget {
		oversized--
	}
	// tail is the first question after the newest oversized message.
	tail := oversized + 1
	for c.msgs[tail].role != asQuestion && tail < running {
		tail++
	}
	isUncovered := func(question int) bool { return question >= c.covered }
	if oversized < c.covered || c.lacks(g, tail, n) {
		if slices.ContainsFunc(g.noted, isUncovered) {
			return "a chat without tools has lost a reply"
		}
		return ""
	}
	if c.limit > 0 && n-c.covered > c.limit {
		return "" // the dialogue leaves before the limit reaches it
	}

	// If all the dialogue that is small enough for the share fits, none of it is missing.
	aim := budget - budget*uint64(math.Round(100-100*c.keep))/100
	share := min(budget*30/100, aim/2)
	var lost []int
	var lostTokens uint64
	for end := tail; c.questionBefore(end) >= c.covered; end = c.questionBefore(end) {
		question := c.questionBefore(end)
		if c.msgs[question].tokens+message.ReplyStandInTokens > share {
			continue
		}
		lostTokens += c.missingTokens(g, question, question+1) + message.ReplyStandInTokens
		if c.tokens(question+1, end) <= share+message.ReplyStandInTokens {
			lostTokens += c.missingTokens(g, question+1, end)
		}
		if g.has(question) {
			applied["a question outlasts an oversized message"]++
		} else {
			lost = append(lost, question)
		}
	}
	if len(lost) > 0 && g.Used+lostTokens <= aim {
		return fmt.Sprintf("the oversized message at %d hides the questions at %v", oversized, lost)
	}
	return ""
}

// claimant is a question or a reply that needs so many tokens of the dialogue's share.
type claimant struct {
	index  int
	tokens uint64
	served bool
}

// anySize returns a size from one token to twice the budget. A share of them is large.
func anySize(rng *rand.Rand, budget uint64, large float64) uint64 {
	if rng.Float64() < large {
		return 1 + rng.Uint64N([]uint64{budget / 2, budget, 2 * budget}[rng.IntN(3)])
	}
	return uint64(math.Pow(float64(budget)/8, rng.Float64()))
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

// storeSummary stores a summary of so many tokens through a seq.
func (k *talk) storeSummary(through, tokens uint64) {
	start, err := BesideSummary(k.view(), k.history(new(int)))
	require.NoError(k.t, err)
	cmd := state.BeginSummarize(nil, state.AppendHeader{ID: talkID, Count: 1, Through: through, Start: start, HasIfVersion: true, IfVersion: k.view().Version})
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

// TestContract checks the window after each message, edit and summary. -seeds 42 gives 10,000 conversations.
func TestContract(t *testing.T) {
	applied := map[string]int{}
	for seed := range seeds(240) {
		newAuthor(t, seed, applied).converse()
	}
	for _, seed := range []uint64{7439, 7983} { // rule 3 brings back a paste that follows skipped steps
		newAuthor(t, seed, applied).converse()
	}
	newAuthor(t, 5579, applied).converse() // two questions stay beside a summary
	newAuthor(t, 4267, applied).converse() // the reply to an oversized question does not fit either
	for _, rule := range []string{
		"the previous exchange stays", "the previous reply stays", "a cut leaves less than half", "the summary makes room", "the planner claims",
		"a message exceeds the share", "a note stands for a reply", "a question outlasts a newer one",
		"the dialogue outlasts 1,000 steps", "the dialogue fills its room", "a lone question goes",
		"a question outlasts an oversized message",
	} {
		require.Greater(t, applied[rule], int(seeds(240)/24), "the generator hardly reaches this case: %s", rule)
	}
}

// requireSpared checks that the planner's summary has left what the contract had kept before it.
// The summary before it has covered so many messages.
func (c *transcript) requireSpared(t *testing.T, before *got, after got, covered int, seed uint64) {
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
	case hasAll(previous, question), previous >= covered && before.has(previous):
		first = previous
	case c.msgs[question-1].role == asReply && before.has(question-1):
		first = question - 1
	}
	for i := max(first, 0); i < question; i++ {
		// The new summary may be larger than the old one, so a message need only be available.
		require.True(t, i >= c.covered || after.has(i), "seed %d: message %d of %v", seed, i, c)
	}
}
