package window

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
)

const authorBudget = 1000

// author generates a conversation for TestContract, and checks its window after each change.
type author struct {
	*editor
	c       transcript
	seed    uint64
	policy  state.Policy
	applied map[string]int
	reused  Window // by all reads, as in the server

	shape, format string  // of the stored steps, and of the reads
	large         float64 // the share of large messages
	steps         float64 // how likely the model is to call a tool
	unread        bool    // no window is checked for now
}

func newAuthor(t *testing.T, seed uint64, applied map[string]int) *author {
	rng := rand.New(rand.NewPCG(seed, 61))
	policy := contractPolicies()[seed%8]
	a := &author{
		editor:  &editor{rng: rng, talk: newTalk(t, settings(authorBudget, policy))},
		c:       transcript{keep: 0.7, strips: policy.Strategy == state.SkipParts},
		seed:    seed,
		policy:  policy,
		applied: applied,
		shape:   separateShapes[seed%7],
		format:  separateShapes[rng.IntN(7)],
		large:   []float64{0.03, 0.1, 0.4}[rng.IntN(3)],
		steps:   []float64{0, 0.3, 0.6, 0.9}[rng.IntN(4)],
	}
	// Without a format, the other shapes cannot begin with a reply.
	if (a.shape == "openai" || a.shape == "responses") && rng.IntN(2) == 0 {
		a.format = ""
	}
	if policy.Strategy == state.Budget {
		a.c.keep = float64(policy.Limit) / state.RatioOne
	}
	if policy.CountsMessages() {
		a.c.limit = int(policy.Limit)
	}
	return a
}

func (a *author) converse() {
	for range a.rng.IntN(3) {
		a.write(asSystem, false, asSystem.json(0))
	}
	a.write(asQuestion, false, asQuestion.json(0))
	hasWorker, edits := a.rng.IntN(3) == 0, a.rng.IntN(3) == 0
	longRun := a.seed%101 == 2
	for turn := range 50 {
		replied := a.c.msgs[len(a.c.msgs)-1].role == asReply
		switch {
		case edits && a.rng.IntN(8) == 0:
			a.editDialogue()
		case replied, a.rng.IntN(20) == 0: // the user may stop a run
			a.write(asQuestion, false, asQuestion.json(0))
		case longRun && turn > 20:
			longRun = false
			for step := range 1001 {
				a.unread = step%100 > 0
				a.callTools()
			}
		case a.rng.Float64() < a.steps:
			a.callTools()
		default:
			a.reply()
		}
		if hasWorker && !a.policy.Summarize && a.rng.IntN(6) == 0 {
			a.summarizeAnywhere()
		}
	}
}

func (a *author) reasoning() string {
	return fmt.Sprintf(`{"type":"reasoning","id":"rs_%d","summary":[],"encrypted_content":"e30="}`, a.index)
}

// callTools writes a step with up to three parallel calls.
func (a *author) callTools() {
	step := toolStep{id: int(a.index), results: make([]int, max(a.rng.IntN(4), 1))}
	msgs := step.messages(a.shape)
	if a.shape == "responses" {
		msgs = slices.Insert(msgs, 0, a.reasoning())
	}
	for i, text := range msgs {
		kind := asCall
		if stepMark.MatchString(text) {
			kind = asResult
		}
		a.write(kind, i > 0, text)
	}
}

func (a *author) reply() {
	// The oracle does not know the size of a reply that has lost its reasoning.
	reasons := a.shape == "responses" && !a.c.strips && a.rng.IntN(2) == 0
	if !reasons {
		a.write(asReply, false, asReply.json(0))
		return
	}
	a.write(asThought, false, a.reasoning())
	a.write(asReply, true, `{"type":"message","id":"msg","role":"assistant","content":[{"type":"output_text","text":"Done."}]}`)
}

// write appends a message of any size, and lets the summarizer work.
func (a *author) write(kind role, joined bool, text string) {
	m := written{role: kind, joined: joined, tokens: anySize(a.rng, authorBudget, a.large)}
	if kind == asSystem && a.rng.IntN(8) > 0 {
		m.tokens = m.tokens/10 + 1 // otherwise few conversations would fit at all
	}
	m.seq = a.append(uint32(m.tokens), text).FirstSeq
	a.c.msgs = append(a.c.msgs, m)
	if a.unread || strings.HasPrefix(text, `{"type":"reasoning"`) { // no model is called after that
		return
	}
	before, covered := a.checkWindows(), a.c.covered
	if !a.policy.Summarize {
		return
	}
	if place := a.plan(authorBudget); place > 0 {
		a.summarizeThrough(a.indexOf(a.view().Ext.Edits.Shown(place)))
		a.c.requireSpared(a.t, &before, a.read(1<<40), covered, a.seed)
		a.applied["the planner claims"]++
	}
}

// editDialogue rewrites a question, regenerates from there, or purges its exchange.
func (a *author) editDialogue() {
	c := &a.c
	end := c.questionBefore(len(c.msgs) - a.rng.IntN(min(len(c.msgs), 30)))
	question := c.questionBefore(end)
	if question < c.covered || end-question > 100 {
		return
	}
	m := &c.msgs[question]
	switch a.rng.IntN(3) {
	case 0:
		m.seq = a.edit(state.Edit{Replaces: []uint64{m.seq}}, asQuestion.json(0)).FirstSeq
		m.tokens = uint64(a.view().Slot(m.seq).Tokens)
	case 1:
		place, _ := a.view().Ext.Edits.Place(c.msgs[question+1].seq)
		a.edit(state.Edit{Cut: place})
		c.msgs = c.msgs[:question+1]
	default:
		for _, m := range c.msgs[question:end] {
			a.purge(m.seq)
		}
		c.msgs = slices.Delete(c.msgs, question, end)
	}
	a.checkWindows()
}

// summarizeAnywhere is a worker. The oracle does not model a split step.
func (a *author) summarizeAnywhere() {
	c := &a.c
	last := a.rng.IntN(len(c.msgs))
	splits := last+1 < len(c.msgs) && c.msgs[last+1].joined
	if last >= max(c.covered, c.lead()) && !splits {
		a.summarizeThrough(last)
	}
}

func (a *author) summarizeThrough(last int) {
	a.c.covered, a.c.summary = last+1, 1+a.rng.Uint64N(authorBudget/4)
	a.storeSummary(a.c.msgs[last].seq, a.c.summary)
	a.checkWindows()
}

// indexOf returns the index of a seq in the transcript, and -1 for that of a summary.
func (a *author) indexOf(seq uint64) int {
	i := slices.IndexFunc(a.c.msgs, func(m written) bool { return m.seq == seq })
	if i < 0 && seq > 0 {
		a.t.Fatalf("seed %d: seq %d is not in the live view", a.seed, seq)
	}
	return i
}

// read returns the messages that are selected for the format.
func (a *author) read(ceiling uint64) got {
	return a.readWith(&Request{Budget: ceiling, KeepOpenCalls: a.format == "", Render: message.Options{Format: a.format}})
}

func (a *author) readWith(r *Request) (g got) {
	w := &a.reused
	err := w.Build(a.view(), a.history(new(int)), r)
	_, tooSmall := err.(*BudgetError)
	if err != nil && !tooSmall {
		a.t.Fatalf("seed %d: %v", a.seed, err)
	}
	facts := w.AppendFacts([]byte(`{"version":0`))
	facts, _, _ = bytes.Cut(facts, []byte(`,"segments"`)) // the longest field, which the oracle does not use
	if err := json.Unmarshal(append(facts, '}'), &g); err != nil {
		a.t.Fatalf("seed %d: %v", a.seed, err)
	}
	add := func(json []byte, _ uint64) { g.served = append(g.served, a.indexOf(message.SeqOf(json))) }
	w.each(add, func(notes []message.StandIn) {
		for range notes {
			g.noted = append(g.noted, g.served[len(g.served)-1])
		}
	})
	if a.format == "" {
		g.Used += g.noteTokens()
	}
	slices.Sort(g.served)
	return g
}

// checkWindows checks a read with any budget, and one with that of the context, which it returns.
func (a *author) checkWindows() (own got) {
	for _, ceiling := range []uint64{50 + a.rng.Uint64N(2*authorBudget), authorBudget} {
		own = a.read(ceiling)
		if broken := a.c.violation(&own, ceiling, a.applied); broken != "" {
			a.t.Fatalf("seed %d, %s, %s as %q, ceiling %d: rule %s\n%+v\n%v", a.seed, a.policy.Name(), a.shape, a.format, ceiling, broken, own, &a.c)
		}
		if a.format == "" {
			a.checkPlain(&own, ceiling)
		}
	}
	return own
}
