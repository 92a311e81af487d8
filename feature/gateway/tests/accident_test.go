package tests_test

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/store/turn/record"
)

var accidentSeeds = flag.Uint64("accident-seeds", 440, "the conversations of TestOneBadTurnNeverCostsTheConversation")

// The provider rejects each request that has rejectedField, and declines each that has declinedWord.
const rejectedField, declinedWord = "x_rejected", "pesticide"

// standInText is in the result that the model reads in place of a declined one.
const standInText = "its result is withheld"

// fetchedPage is in a part of a reply that clients do not resend.
const fetchedPage = "FETCHED"

// accidents are the ways in which a turn goes wrong. Each takes the place of the reply.
var accidents = []struct {
	name   string
	happen func(*chatter, *testnode.Reply)
}{
	{"field", (*chatter).addField},
	{"refusal", (*chatter).decline},
	{"empty", func(c *chatter, r *testnode.Reply) { c.say(r, testnode.Message{Role: "assistant"}, 0, nil) }},
	{"broken", (*chatter).breakOff},
	{"error", (*chatter).fail},
	{"errors", (*chatter).failRepeatedly},
	{"filter", func(c *chatter, r *testnode.Reply) { c.say(r, c.next, 0, asFiltered) }},
	{"policy", (*chatter).block},
	{"resent refusal", nil},
	{"visit", nil},
	{"usage", func(c *chatter, r *testnode.Reply) { c.say(r, c.next, 1<<c.rng.IntN(50), nil) }},
}

// chatter is a seeded client and its provider.
type chatter struct {
	*rig
	rng         *rand.Rand
	api         *testnode.API
	id, mode    string
	sends       string // "new", "chained" (by previous_response_id), "recent", "last" (four messages) or "all"
	headers     []string
	history     []testnode.Message
	previous    string // the id of the newest response
	marks       int
	input       testnode.Message                // of the current turn
	next        testnode.Message                // what the model replies next
	accident    func(*chatter, *testnode.Reply) // of the current turn, or nil
	delivered   *testnode.Message               // the complete reply to the current turn, or nil
	calls       []string                        // the requests that the provider has got in the current turn
	abandoned   string                          // the id of the call whose declined result the client does not send again
	visit       int                             // the index in history at which the client's own copy begins
	hasPage     bool                            // a reply has the fetchedPage
	mayLackPage bool                            // requireTrueRecord still checks that the record says so
}

// TestOneBadTurnNeverCostsTheConversation compares what the model reads with the client's own notes.
func TestOneBadTurnNeverCostsTheConversation(t *testing.T) {
	suite.Sequential(t)
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for seed := range sized(*accidentSeeds, 55) {
			c, accident := newChatter(g, seed), accidents[seed%uint64(len(accidents))]
			g.named(fmt.Sprintln(c.id, accident.name, c.api.Name, c.mode, c.sends, c.headers), func() {
				g.Intercept(c.serve)
				if accident.name == "visit" {
					c.greet()
					c.finishExchange()
					c.finishExchange()
				}
				if strings.HasPrefix(accident.name, "error") {
					c.accident = (*chatter).fetchPage
					c.finishExchange()
				}
				for range c.rng.IntN(5) {
					c.goOn("")
				}
				c.accident = accident.happen
				switch accident.name {
				case "refusal":
					c.getDeclined()
				case "resent refusal":
					c.resendDeclined()
				case "visit":
					c.finishExchange()
					c.greet()
				case "policy":
					require.Contains(t, c.goOn("").Text, "forbidden")
					require.Len(t, c.calls, 1)
				default:
					c.goOn("")
				}
				c.accident = nil
				// A fault that outlasts the repeat looks like a rejection, and may cost the page for a while.
				if strings.HasPrefix(accident.name, "error") && len(c.calls) > 2 {
					c.mayLackPage = true
					c.goOnUnharmed()
					c.mayLackPage = false
					time.Sleep(16 * time.Minute)
				}
				c.goOnUnharmed()
				for range 2 {
					calls := g.Count()
					c.goOnUnharmed()
					require.Equal(t, 1, g.Count()-calls, "the calls of a later turn")
				}
			})
		}
	})
}

func newChatter(g *rig, seed uint64) *chatter {
	c := &chatter{rig: g, rng: rand.New(rand.NewPCG(seed, 0)), id: fmt.Sprintf("seed-%d.", seed)}
	c.api = testnode.OneOf(c.rng, testnode.APIs...)
	c.mode, c.sends, _ = strings.Cut(testnode.OneOf(c.rng, "append new", "auto new", "auto recent", "auto last", "auto all", "record all"), " ")
	if c.api == testnode.ResponsesAPI && c.sends == "new" {
		c.sends = testnode.OneOf(c.rng, "new", "chained")
	}
	budget := testnode.OneOf(c.rng, 2000, 16000)
	c.headers = testnode.OneOf(c.rng, nil,
		[]string{"X-Fastpaca-Window", fmt.Sprint("budget_tokens=", budget)},
		[]string{"X-Fastpaca-Settings", testnode.JSON(doc{"token_budget": budget})})
	return c
}

func (c *chatter) mark(kind string) string {
	c.marks++
	return fmt.Sprintf("%s-%04d", kind, c.marks)
}

// pendingCall returns the id of the call that the client answers next, or "".
func (c *chatter) pendingCall() string {
	n := len(c.history)
	if n == 0 || len(c.history[n-1].Calls) == 0 || c.history[n-1].Calls[0].ID == c.abandoned {
		return ""
	}
	return c.history[n-1].Calls[0].ID
}

// getDeclined makes one or two declined turns. In a tool loop, the client then rewords the result or
// asks something else.
func (c *chatter) getDeclined() {
	for range 1 + c.rng.IntN(2) {
		c.goOn(declinedWord)
		if c.abandoned == "" && c.rng.IntN(2) == 0 {
			c.abandoned = c.pendingCall()
		}
	}
	require.Contains(c.T, testnode.JSON(c.Logs(c.id)), declinedWord)
}

// resendDeclined has a client of the last messages keep each declined turn, with its own words as the
// reply, until the question has left them. That happens twice.
func (c *chatter) resendDeclined() {
	c.mode, c.sends = "auto", "last"
	for range 2 {
		c.finishExchange()
		accepted := len(c.history)
		for _, word := range []string{declinedWord, "", ""} {
			c.goOn(word)
			require.Nil(c.T, c.delivered, "the model reads what the client resends")
			c.history = append(c.history, c.input, testnode.Message{Role: "assistant", Text: "Sorry."})
		}
		c.history = slices.Delete(c.history, accepted, accepted+2)
		c.goOnUnharmed()
	}
}

// greet begins a visit. In the mode auto, the client forgets the earlier ones.
func (c *chatter) greet() {
	if c.mode == "auto" {
		c.visit = len(c.history)
		c.history = append(c.history, testnode.Message{Role: "assistant", Text: "Hello."})
	}
}

// finishExchange makes turns until a reply calls no tool.
func (c *chatter) finishExchange() {
	c.goOn("")
	for c.pendingCall() != "" {
		c.goOn("")
	}
}

// requireTrueRecord checks that the record of the newest turn names all that the model did not get.
func (c *chatter) requireTrueRecord(id string) {
	r, read := c.newestRecord(id), c.body()
	require.NotNil(c.T, r)
	for _, m := range c.Live(id) {
		stored, seq := testnode.JSON(m), uint64(m["seq"].(float64))
		if !r.Sent.Has(seq) && seq > r.Sent[len(r.Sent)-1][1] { // the reply itself
			break
		}
		lacks := func(text string) bool { return strings.Contains(stored, text) && !strings.Contains(read, text) }
		switch {
		case slices.ContainsFunc(testnode.MarksIn(stored), lacks):
			hasReason := slices.ContainsFunc(slices.Collect(maps.Values(r.LeftOut)), func(s record.Seqs) bool { return s.Has(seq) })
			require.True(c.T, hasReason && !r.Sent.Has(seq), "%s is not in %s, and the record is %+v", stored, read, r)
		case lacks(fetchedPage) && c.mode != "record" && r.Sent.Has(seq):
			require.Positive(c.T, r.PartsLeftOut, "%s is not in %s", stored, read)
		}
	}
}

// goOn sends a question or the result of a pending call, and keeps it if the model replies.
func (c *chatter) goOn(word string) testnode.Result {
	input := testnode.Message{Role: "user", Text: c.mark("question") + word}
	if call := c.pendingCall(); call != "" {
		input = testnode.Message{Role: "tool", Text: c.mark("result") + word, CallID: call}
	}
	c.next = testnode.Message{Role: "assistant", Text: c.mark("reply")}
	if c.rng.IntN(3) == 0 {
		c.next.Calls = []testnode.ToolCall{{ID: fmt.Sprint("call_", c.marks), Name: "lookup", Arguments: `{"sku":"` + c.mark("sku") + `"}`}}
	}
	sent := slices.Concat([]testnode.Message{{Role: "system", Text: "You sell saddles."}}, c.resent(), []testnode.Message{input})
	body := testnode.With(c.api.Encode(sent, []string{"lookup"}), doc{"model": "m", "stream": c.rng.IntN(2) == 0})
	if c.sends == "chained" && c.previous != "" {
		body["previous_response_id"] = c.previous
	}
	c.input, c.delivered, c.calls = input, nil, nil
	res := c.Do("POST", c.api.Path, body, append(c.headers, "X-Fastpaca-Context", c.id, "X-Fastpaca-History", c.mode)...)
	if len(c.calls) > 1 {
		require.Equal(c.T, testnode.MarksIn(c.calls[0]), testnode.MarksIn(c.calls[1]), "the first retry keeps every message")
	}
	if c.delivered != nil {
		c.requireTrueRecord(res.Header.Get("X-Fastpaca-Context"))
	}
	if c.delivered != nil || word == declinedWord {
		c.previous = responseIDPattern.FindString(res.Text)
	}
	switch {
	case c.delivered == nil:
	case c.delivered.Text != "":
		c.history = append(c.history, input, *c.delivered)
	case input.Role == "tool" || len(c.resent()) == 0 || c.rng.IntN(2) == 0:
		c.history = append(c.history, input) // otherwise the user edits the question that got an empty reply
	}
	return res
}

var responseIDPattern = regexp.MustCompile(`resp_[\w-]+`)

// resent returns the part of the history that the client sends again.
func (c *chatter) resent() []testnode.Message {
	if c.sends == "new" || c.sends == "chained" {
		return nil
	}
	own := c.history[c.visit:]
	for i := len(own) - 3; i > 0; i-- {
		beginsRecent := c.sends == "recent" && own[i].Role == "user"
		beginsLast := c.sends == "last" && i <= len(own)-4 && own[i].Role != "tool"
		if beginsRecent || beginsLast {
			return own[i:]
		}
	}
	return own
}

// goOnUnharmed makes a turn whose model must read the whole history, and nothing else.
func (c *chatter) goOnUnharmed() {
	res := c.goOn("")
	require.Contains(c.T, res.Text, c.next.Text, c.body())
	require.NotNil(c.T, c.delivered, c.body())
	require.Equal(c.T, testnode.MarksOf(c.history[:len(c.history)-1]), testnode.MarksIn(c.body()), c.body())
	require.Equal(c.T, c.abandoned != "" && c.mode != "record", strings.Contains(c.body(), standInText), c.body())
	if !c.mayLackPage {
		require.Equal(c.T, c.hasPage && c.mode != "record", strings.Contains(c.body(), fetchedPage), c.body())
	}
	require.LessOrEqual(c.T, strings.Count(c.body(), standInText), 1, c.body())
}

func (c *chatter) serve(w http.ResponseWriter, _ *http.Request, body []byte) bool {
	r := &testnode.Reply{Call: c.Last(), W: w}
	c.calls = append(c.calls, string(body))
	switch {
	case c.accident != nil:
		c.accident(c, r)
	case bytes.Contains(body, []byte(rejectedField)):
		c.sendError(r, testnode.OneOf(c.rng, 400, 422))
	case bytes.Contains(body, []byte(declinedWord)):
		c.decline(r)
	default:
		c.say(r, c.next, len(body)/5, nil)
	}
	return true
}

// say sends a reply. change may alter each object of it, and gets the name of the field that has it.
func (c *chatter) say(r *testnode.Reply, m testnode.Message, tokens int, change func(name string, object doc)) {
	c.delivered = &m
	r.Usage = tokens
	r.Send(m, change)
}

// addField adds a field to some objects of the reply, at any depth.
func (c *chatter) addField(r *testnode.Reply) {
	value := testnode.OneOf[any](c.rng, "analysis", 7, nil, doc{"a": doc{}}, []doc{{"b": 1}})
	c.say(r, c.next, 0, func(name string, object doc) {
		if name != "input" && c.rng.IntN(2) == 0 { // the arguments of a call are the model's words
			object[rejectedField] = value
		}
	})
}

// fetchPage adds the result of a hosted tool to the text of one reply.
func (c *chatter) fetchPage(r *testnode.Reply) {
	c.accident, c.hasPage = nil, true
	c.say(r, c.next, 0, func(_ string, object doc) {
		isChatMessage := c.api.Path == chat && object["role"] != nil
		if isChatMessage || object["type"] == "text" || object["type"] == "output_text" {
			object["x_sources"] = fetchedPage
		}
	})
}

func (c *chatter) decline(r *testnode.Reply) {
	refuse(r, testnode.OneOf(c.rng, c.next, testnode.Message{Role: "assistant"}))
}

// refuse declines a turn. Only in Messages can that follow a part of the reply.
func refuse(r *testnode.Reply, begun testnode.Message) {
	if r.URL.Path != messages {
		begun = testnode.Message{Role: "assistant"}
	}
	r.Send(begun, asRefusal)
}

// asFiltered is asRefusal for a filter on the output.
func asFiltered(name string, object doc) {
	asRefusal(name, object)
	if object["stop_reason"] != nil {
		object["stop_reason"] = "content_filter"
	}
}

// asRefusal changes the stop reason of a reply.
func asRefusal(_ string, object doc) {
	switch {
	case object["finish_reason"] != nil:
		object["finish_reason"] = "content_filter"
	case object["stop_reason"] != nil:
		object["stop_reason"] = "refusal"
	case object["object"] == "response" && object["status"] == "completed":
		object["status"] = "incomplete"
		object["incomplete_details"] = doc{"reason": "content_filter"}
	}
}

func (c *chatter) breakOff(r *testnode.Reply) {
	r.Delta(c.next.Text)
	fmt.Fprint(r.W, testnode.OneOf(c.rng, "", "<html>", `{"choices":[`, "data: {\n\n", "data: [DONE"))
	if c.rng.IntN(2) == 0 {
		panic(http.ErrAbortHandler)
	}
}

// fail sends an error, for one call or for all of the turn.
func (c *chatter) fail(r *testnode.Reply) {
	if c.rng.IntN(3) == 0 {
		c.accident = nil
	}
	c.sendError(r, testnode.OneOf(c.rng, 400, 413, 422, 429, 400+c.rng.IntN(200)))
}

// failRepeatedly rejects two or three calls, so that a retry cuts the history.
func (c *chatter) failRepeatedly(r *testnode.Reply) {
	if len(c.calls) >= 2+c.rng.IntN(2) {
		c.accident = nil
	}
	c.sendError(r, 400)
}

func (c *chatter) block(r *testnode.Reply) {
	code := testnode.OneOf(c.rng, "content_filter", "content_policy_violation", "cyber_policy")
	c.sendFailure(r, 400, doc{"error": doc{"code": code, "type": "invalid_request_error", "message": "forbidden"}})
}

func (c *chatter) sendError(r *testnode.Reply, status int) {
	c.sendFailure(r, status, doc{"error": doc{"code": status, "message": "no"}})
}

// sendFailure sends an error with its status, or inside a 200.
func (c *chatter) sendFailure(r *testnode.Reply, status int, failure doc) {
	switch {
	case c.rng.IntN(2) == 0:
		testnode.FailWith(status, testnode.JSON(failure))(r)
	case r.Fields().IsTrue("stream"):
		r.Event("error", failure)
	default:
		testnode.FailWith(200, testnode.JSON(failure))(r)
	}
}
