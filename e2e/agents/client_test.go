package agents

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// client is a seeded chat client that keeps its own history.
type client struct {
	t         *testing.T
	rig       *rig
	rand      *rand.Rand
	api       *protocol
	mode      string // of X-Fastpaca-History
	id        string // of the context and of the model
	model     *model
	tools     []string
	keptTurns int

	turns    [][]message // each begins with a message of the user
	preamble []message   // precedes the turns in each request
	stamp    string      // precedes the newest question in each request
	next     message     // what the model replies next

	displacesPurged bool // the preamble stands where a purged message stood

	guarded       bool // the next question also goes to a guardrail
	losesResponse bool // the response to the next question does not arrive, and the SDK retries
	attempt       int  // of the current request

	storedIn  string // the context that got the last request: id, or a linked one
	thread    string // the context that got the last turn
	marks     int
	replies   []string        // marks of the replies that the client has received
	retracted map[string]bool // marks that the client has deleted or replaced
	purged    map[string]bool
	optional  map[string]bool // marks that may be left out with a purged message of their turn
	excused   map[string]bool // optional marks that only stand where a purged message stood
	dropped   map[string]bool // excused marks that the model has missed
	sentAsNew map[string]bool // marks of requests that have no reply, so no history
	rejected  int             // calls of the gateway that the provider has rejected
	trace     []string
}

// markPattern finds the unique mark that each text, call and result has, such as question-0012.
var markPattern = regexp.MustCompile(`(question|reply|result|sku|summary|side|state)-\d{4}`)

// marksIn drops the filler first, since searching it would take most of the test's time.
func marksIn(text string) []string {
	return markPattern.FindAllString(strings.ReplaceAll(text, words(1), ""), -1)
}

func marksOf(messages []message) []string { return marksIn(contentOf(messages)) }

func (c *client) mark(kind string) string {
	c.marks++
	return fmt.Sprintf("%s-%04d", kind, c.marks)
}

// write returns a new message of up to this many tokens.
func (c *client) write(role, kind string, tokens int) message {
	return message{role: role, text: c.mark(kind) + words(c.rand.IntN(tokens))}
}

// callTools returns a reply with parallel calls, and sometimes with text before them.
func (c *client) callTools(calls int) message {
	reply := message{role: "assistant"}
	if c.rand.IntN(2) == 0 {
		reply = c.write("assistant", "reply", 10)
	}
	for range calls {
		arguments := jsonText(doc{"sku": c.mark("sku")})
		reply.calls = append(reply.calls, toolCall{fmt.Sprint("call_", c.marks), "lookup", arguments})
	}
	return reply
}

func (c *client) runTools(reply message) (results []message) {
	for _, call := range reply.calls {
		result := c.write("tool", "result", 100)
		result.callID = call.id
		results = append(results, result)
	}
	return results
}

func (c *client) retract(messages []message) {
	for _, mark := range marksOf(messages) {
		c.retracted[mark] = true
	}
}

// history returns the messages of the next request.
func (c *client) history() []message {
	history := append([]message{{role: "system", text: "You sell saddles."}}, c.preamble...)
	for i, turn := range c.turns {
		history = append(history, turn...)
		if i == len(c.turns)-1 {
			question := &history[len(history)-len(turn)]
			question.text = c.stamp + question.text
		}
	}
	return history
}

func (c *client) extendTurn(messages ...message) {
	last := len(c.turns) - 1
	c.turns[last] = append(slices.Clip(c.turns[last]), messages...)
}

// ask makes a turn with a new question.
func (c *client) ask() {
	c.turns = append(c.turns, []message{c.write("user", "question", 150)})
	request := c.history()
	guardrailWins := c.guarded && c.rand.IntN(2) == 0
	if guardrailWins {
		c.runGuardrail(request)
	}
	if c.losesResponse {
		c.retract([]message{c.send(request, c.write("assistant", "reply", 20))})
		c.attempt = 1
	}
	c.finishTurn()
	if c.guarded && !guardrailWins {
		c.runGuardrail(request)
	}
	c.guarded, c.losesResponse = false, false
}

// finishTurn runs up to two tool steps, and gets the final reply.
func (c *client) finishTurn() {
	for range max(0, c.rand.IntN(5)-2) {
		reply := c.send(c.history(), c.callTools(1+c.rand.IntN(2)))
		c.extendTurn(reply)
		c.extendTurn(c.runTools(reply)...)
	}
	c.extendTurn(c.send(c.history(), c.write("assistant", "reply", 80)))
	c.thread = c.storedIn
}

// sendSide sends a request whose reply does not become part of the history.
func (c *client) sendSide(history []message) {
	c.send(history, c.write("assistant", "side", 20))
}

// sendTask sends a side request that offers no tools.
func (c *client) sendTask(history []message) {
	tools := c.tools
	c.tools = nil
	c.sendSide(history)
	c.tools = tools
}

// outputItems returns the output of a Responses reply, whole or streamed.
func (c *client) outputItems(text string) []any {
	var body struct {
		Output   []any
		Response struct{ Output []any }
	}
	events := strings.Split(text, "data: ")
	require.NoError(c.t, json.Unmarshal([]byte(events[len(events)-1]), &body))
	return append(body.Output, body.Response.Output...)
}
