package gateway_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

var accidentSeeds = flag.Uint64("accident-seeds", 600, "the conversations of TestOneBadTurnNeverCostsTheConversation")

// The provider rejects each request that has rejectedField, and declines each that has declinedWord.
const rejectedField, declinedWord = "x_rejected", "pesticide"

// standInText is in the result that the model reads in place of a declined one.
const standInText = "its result is withheld"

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
	{"usage", func(c *chatter, r *testnode.Reply) { c.say(r, c.next, 1<<c.rng.IntN(50), nil) }},
}

// chatter is a seeded client and its provider. It never resends what has gone wrong.
type chatter struct {
	*rig
	rng       *rand.Rand
	api       *testnode.API
	id, mode  string
	sends     string // "new", "chained" (by previous_response_id), "recent" or "all"
	headers   []string
	history   []testnode.Message
	previous  string // the id of the newest response
	marks     int
	next      testnode.Message                // what the model replies next
	accident  func(*chatter, *testnode.Reply) // of the current turn, or nil
	delivered *testnode.Message               // the complete reply to the current turn, or nil
	calls     []string                        // the requests that the provider has got in the current turn
	abandoned string                          // the id of the call whose declined result the client does not send again
}

// TestOneBadTurnNeverCostsTheConversation compares what the model reads with the client's own notes.
func TestOneBadTurnNeverCostsTheConversation(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for seed := range sized(*accidentSeeds, 36) {
			c, accident := newChatter(g, seed), accidents[seed%uint64(len(accidents))]
			g.named(fmt.Sprintln(c.id, accident.name, c.api.Name, c.mode, c.sends, c.headers), func() {
				g.Intercept(c.serve)
				for range c.rng.IntN(5) {
					c.goOn("")
				}
				c.accident = accident.happen
				if accident.name == "refusal" {
					c.getDeclined()
				} else {
					c.goOn("")
				}
				c.accident = nil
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
	c.mode, c.sends, _ = strings.Cut(testnode.OneOf(c.rng, "append new", "auto new", "auto recent", "auto all", "record all"), " ")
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
	c.delivered, c.calls = nil, nil
	res := c.Do("POST", c.api.Path, body, append(c.headers, "X-Fastpaca-Context", c.id, "X-Fastpaca-History", c.mode)...)
	if len(c.calls) > 1 {
		require.Equal(c.T, testnode.MarksIn(c.calls[0]), testnode.MarksIn(c.calls[1]), "the first retry keeps every message")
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
	for i := len(c.history) - 3; i > 0 && c.sends == "recent"; i-- {
		if c.history[i].Role == "user" {
			return c.history[i:]
		}
	}
	return c.history
}

// goOnUnharmed makes a turn whose model must read the whole history, and nothing else.
func (c *chatter) goOnUnharmed() {
	res := c.goOn("")
	require.Contains(c.T, res.Text, c.next.Text, c.body())
	require.NotNil(c.T, c.delivered, c.body())
	require.Equal(c.T, testnode.MarksOf(c.history[:len(c.history)-1]), testnode.MarksIn(c.body()), c.body())
	require.Equal(c.T, c.abandoned != "" && c.mode != "record", strings.Contains(c.body(), standInText), c.body())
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

func (c *chatter) decline(r *testnode.Reply) {
	r.Send(testnode.OneOf(c.rng, c.next, testnode.Message{Role: "assistant"}), asRefusal)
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

// sendError sends a status as such, or as the code of an error inside a 200.
func (c *chatter) sendError(r *testnode.Reply, status int) {
	failure := doc{"error": doc{"code": status, "message": "no"}}
	switch {
	case c.rng.IntN(2) == 0:
		testnode.FailWith(status, testnode.JSON(failure))(r)
	case r.Fields().IsTrue("stream"):
		r.Event("error", failure)
	default:
		testnode.FailWith(200, testnode.JSON(failure))(r)
	}
}
