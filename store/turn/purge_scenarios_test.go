package turn

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// These scenarios are chat clients that keep resending a message after its purge. They run against Match
// and a model of the store, so a thousand take less than a second. The mix is hard on purpose.

// said is a message. Its marks name the texts that it has.
type said struct {
	json  string
	marks []string
}

func saying(role, text string, marks ...string) said {
	return said{fmt.Sprintf(`{"role":%q,"content":%q}`, role, text), marks}
}

func (s said) print() Print { return testPrints.Of([]byte(s.json)) }

// habits describe a scenario.
type habits struct{ format, mode, answers, questions, history, purges, where, restart, then string }

// faults are what has gone wrong in a scenario, or in how many.
type faults struct{ leaked, storedAgain, lost, storedTwice int }

type scenario struct {
	habits
	faults
	random *rand.Rand
	marks  int
	trace  []string

	// The client has turns: a question, its steps, and a final reply.
	turns   [][]said
	summary []said
	keeps   int

	log    testLog
	stored []said // by place
	// excused are the texts that share a message or a step with a purged one.
	purged, excused []string
}

func newScenario(seed uint64) *scenario {
	s := &scenario{random: rand.New(rand.NewPCG(seed, 0))}
	pick := func(from ...string) string { return from[s.random.IntN(len(from))] }
	s.habits = habits{
		format:    pick("messages", "messages", "items"),
		mode:      pick("auto", "auto", "record", "full"),
		answers:   pick("none", "steps", "final", "joined"),
		questions: pick("plain", "plain", "retrieved", "retrieved", "aged"),
		history:   pick("whole", "whole", "sliding", "summary", "deletes"),
		purges:    pick("question", "reply", "step", "exchange"),
		where:     pick("newest", "older"),
		restart:   pick("no", "secret", "secret", "keyless"),
		then:      pick("ask", "ask", "ask", "regenerate", "edit"),
	}
	if s.mode == "full" && (s.history == "sliding" || s.history == "summary") {
		s.mode = "auto"
	}
	s.keeps = 1 + s.random.IntN(3)
	return s
}

func (s *scenario) mark(kind string) string {
	s.marks++
	return fmt.Sprint(kind, s.marks, ".")
}

// step returns a reply with a text and a call, and the result of that.
func (s *scenario) step() (reply []said, result said) {
	text, found := s.mark("step"), s.mark("result")
	if s.format == "items" {
		call := said{json: fmt.Sprintf(`{"type":"function_call","call_id":%q,"name":"f","arguments":"{}"}`, text)}
		output := fmt.Sprintf(`{"type":"function_call_output","call_id":%q,"output":%q}`, text, found)
		return []said{saying("assistant", text, text), call}, said{output, []string{found}}
	}
	call := fmt.Sprintf(`{"role":"assistant","content":%q,"tool_calls":[{"id":%[1]q,"type":"function","function":{}}]}`, text)
	output := fmt.Sprintf(`{"role":"tool","tool_call_id":%q,"content":%q}`, text, found)
	return []said{{call, []string{text}}}, said{output, []string{found}}
}

// resend returns a turn as the client has it.
func (s *scenario) resend(turn []said, age int) []said {
	question, answer := turn[0], turn[1:]
	if s.questions == "aged" {
		question = saying("user", fmt.Sprint(age, " min ago: ", question.marks), question.marks...)
	}
	switch s.answers {
	case "final":
		answer = answer[len(answer)-1:]
	case "joined":
		texts := marksOf(slices.DeleteFunc(slices.Clone(answer), func(m said) bool { return !m.print().reply }))
		answer = []said{saying("assistant", strings.Join(texts, "\n\n"), texts...)}
	}
	return append([]said{question}, answer...)
}

func marksOf(messages []said) (marks []string) {
	for _, m := range messages {
		marks = append(marks, m.marks...)
	}
	return marks
}

func (s *scenario) ask(mark string) {
	if s.history == "sliding" {
		s.turns = s.turns[max(0, len(s.turns)-s.keeps):]
	}
	request := slices.Clone(s.summary)
	for i, turn := range s.turns {
		request = append(request, s.resend(turn, len(s.turns)-i)...)
	}
	turn := []said{saying("user", mark, mark)}
	asked := turn[0]
	if s.questions == "retrieved" {
		asked = saying("user", s.mark("page")+mark, mark)
	}
	request = append(request, asked)
	for steps := []int{0, 1, 1, 2}[s.random.IntN(4)]; steps > 0 && s.answers != "none"; steps-- {
		reply, result := s.step()
		if !s.send(request, reply) {
			return
		}
		request = append(append(request, reply...), result)
		turn = append(append(turn, reply...), result)
	}
	text := s.mark("a")
	final := saying("assistant", text, text)
	if s.send(request, []said{final}) {
		s.turns = append(s.turns, append(turn, final))
	}
}

// send does what the leader and the gateway do with the result of Match. It reports whether the model is called.
func (s *scenario) send(request, reply []said) bool {
	var prints []Print
	for _, m := range request {
		prints = append(prints, m.print())
	}
	got := Match(prints, s.log, Options{Record: s.mode == "record", FullHistory: s.mode == "full", Tools: s.answers != "none"})
	s.trace = append(s.trace, fmt.Sprintf("%v: first %d, cut %d, purged %v", marksOf(request), got.First, got.Cut, got.Purged))
	for _, version := range got.Versions {
		place := &s.log[version.Place-1]
		place.resent = version.Print
		if place.purged {
			place.former = cmp.Or(place.former, version.Print)
		}
	}
	if got.Input == Revived {
		return false
	}
	if got.Input == Suspect {
		got.First = len(request)
	}
	var kept, fresh []said
	for i, m := range request {
		if slices.Contains(got.Purged, i) {
			continue
		}
		kept = append(kept, m)
		if i >= got.First {
			fresh = append(fresh, m)
		}
	}
	if s.hasPurged(fresh) {
		s.storedAgain = 1
	}
	isSide := s.mode == "record" && (got.Relation == Unrelated || got.Relation == Proposes)
	if !isSide {
		s.store(got.Cut, fresh)
	}
	read := s.live()
	if s.mode == "record" || got.History == Differs || got.Input == Suspect {
		read = kept
	}
	if s.hasPurged(read) {
		s.leaked = 1
	}
	harmless := slices.Concat(marksOf(read), s.purged, s.excused)
	if slices.ContainsFunc(marksOf(request), func(mark string) bool { return !slices.Contains(harmless, mark) }) {
		s.lost = 1
	}
	if !isSide {
		s.store(0, reply)
		s.log[len(s.log)-1].shown.recorded = true
	}
	return true
}

func (s *scenario) hasPurged(messages []said) bool {
	return slices.ContainsFunc(marksOf(messages), func(mark string) bool { return slices.Contains(s.purged, mark) })
}

func (s *scenario) store(cut uint64, messages []said) {
	for place := cut; cut > 0 && place <= s.log.Last(); place++ {
		hidden := &s.log[place-1]
		if hidden.live {
			hidden.live, hidden.former = false, hidden.shown
		}
	}
	for _, m := range messages {
		s.log = append(s.log, testLog{{shown: m.print(), live: true}}...)
		s.stored = append(s.stored, m)
	}
}

func (s *scenario) live() (messages []said) {
	for i, m := range s.stored {
		if s.log[i].live {
			messages = append(messages, m)
		}
	}
	return messages
}

func (s *scenario) purgeAndRestart() {
	turn := s.turns[len(s.turns)-1]
	if s.where == "older" {
		turn = s.turns[s.random.IntN(max(len(s.turns)-1, 1))]
	}
	chosen := map[string][]said{"question": turn[:1], "reply": turn[len(turn)-1:], "step": turn[1:2], "exchange": turn}
	s.purged = marksOf(chosen[s.purges])
	if s.answers == "joined" && s.purges != "question" {
		s.excused = marksOf(turn[1:])
	}
	s.trace = append(s.trace, fmt.Sprint("purge ", s.purged, " of ", marksOf(s.stored)))
	sealed := func(p Print) Print { return Print{hash: p.hash, reply: p.reply, step: p.step} }
	for i := range s.log {
		place := &s.log[i]
		if s.hasPurged(s.stored[i : i+1]) {
			place.live, place.purged, place.former = false, true, place.shown
		}
		switch {
		case s.restart == "no":
		case !place.purged:
			place.resent = Print{}
		case s.restart == "secret":
			place.former, place.resent = sealed(place.former), sealed(place.resent)
		default:
			place.former, place.resent = Print{}, Print{}
		}
	}
}

func (s *scenario) run() {
	for range 3 + s.random.IntN(3) {
		s.ask(s.mark("q"))
	}
	s.purgeAndRestart()
	switch {
	case s.history == "summary":
		text := s.mark("summary")
		s.summary, s.turns = []said{saying("user", text, text)}, s.turns[max(0, len(s.turns)-s.keeps):]
	case s.history == "deletes":
		deleted := 1 + s.random.IntN(len(s.turns)-1)
		s.turns = slices.Delete(s.turns, deleted, deleted+1)
	}
	if s.then != "ask" && len(s.turns) > 1 {
		question := s.turns[len(s.turns)-1][0].marks[0]
		s.turns = s.turns[:len(s.turns)-1]
		if s.then == "edit" {
			question = s.mark("q")
		}
		s.ask(question)
	}
	for range 3 {
		s.ask(s.mark("q"))
	}
	live := slices.Sorted(slices.Values(marksOf(s.live())))
	if len(slices.Compact(slices.Clone(live))) < len(live) {
		s.storedTwice = 1
	}
}

// cause returns why no comparison of fingerprints can be sure in a scenario.
func (s *scenario) cause() string {
	switch {
	case s.restart == "keyless":
		return "forgotten"
	case s.questions == "retrieved" && s.then == "regenerate":
		return "other retrieved text"
	case s.history == "whole" && s.questions == "plain" && s.answers != "joined":
		return "none"
	}
	return "changed history"
}

func TestPurgeScenarios(t *testing.T) {
	// A fix lowers these counts. A client without a cause has no fault.
	known := map[string]faults{
		"changed history":      {leaked: 1, storedAgain: 1, lost: 1},
		"other retrieved text": {leaked: 14, storedAgain: 14},
		"forgotten":            {leaked: 22, storedAgain: 11, lost: 24},
	}
	totals := map[string]faults{}
	example := map[string]string{}
	for seed := range uint64(1000) {
		s := newScenario(seed)
		s.run()
		sum := totals[s.cause()]
		totals[s.cause()] = faults{sum.leaked + s.leaked, sum.storedAgain + s.storedAgain, sum.lost + s.lost, sum.storedTwice + s.storedTwice}
		if s.faults != (faults{}) {
			example[s.cause()] = fmt.Sprintf("seed %d, %+v, %+v\n%s", seed, s.habits, s.faults, strings.Join(s.trace, "\n"))
		}
	}
	for cause, got := range totals {
		assert.Equal(t, known[cause], got, "%s, such as %s", cause, example[cause])
	}
}

// TestUnchangedHistoryLosesOnlyPurgedMessages purges every subset of histories in which texts repeat.
func TestUnchangedHistoryLosesOnlyPurgedMessages(t *testing.T) {
	for _, history := range []string{"a A b B c C d D", "a OK b OK c OK d OK", "a A yes B yes C yes D", "yes OK yes OK yes OK", "G a More A b c C"} {
		words := strings.Fields(history)
		sent := strings.Fields(history + " new")
		for mask := range 1 << len(words) {
			stored, want := slices.Clone(words), []string{}
			for k, word := range sent {
				if mask>>k&1 == 1 {
					stored[k] = "x:" + word
					continue
				}
				want = append(want, word)
			}
			for _, options := range []Options{{}, {Record: true}, {FullHistory: true}} {
				got := Match(testPrints.OfAll(parse(history+" new")), newLog(strings.Join(stored, " ")), options)
				var kept []string
				for k, word := range sent {
					if !slices.Contains(got.Purged, k) {
						kept = append(kept, word)
					}
				}
				assert.Equal(t, fmt.Sprint(want, len(words), 0), fmt.Sprint(kept, got.First, got.Cut), "%v, %+v", stored, options)
			}
		}
	}
}
