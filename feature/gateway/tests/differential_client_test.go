package tests_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// agent is a seeded chat client that keeps its own history.
type agent struct {
	t         *testing.T
	rig       *rig
	rand      *rand.Rand
	api       *testnode.API
	mode      string // of X-Fastpaca-History
	id        string // of the context and of the model
	model     *testnode.Model
	tools     []string
	keptTurns int

	turns    [][]testnode.Message // each begins with a message of the user
	preamble []testnode.Message   // precedes the turns in each request
	stamp    string               // precedes the newest question in each request
	next     testnode.Message     // what the model replies next

	displacesPurged bool // the preamble stands where a purged message stood

	guarded       bool // the next question also goes to a guardrail
	losesResponse bool // the response to the next question does not arrive, and the SDK retries
	attempt       int  // of the current request

	storedIn      string // the context that got the last request: id, or a linked one
	thread        string // the context that got the last turn
	marks         int
	replies       []string        // marks of the replies that the client has received
	retracted     map[string]bool // marks that the client has deleted or replaced
	purged        map[string]bool
	optional      map[string]bool // marks that may be left out with a purged message of their turn
	excused       map[string]bool // optional marks that only stand where a purged message stood
	dropped       map[string]bool // excused marks that the model has missed
	sentAsNew     map[string]bool // marks of requests that have no reply, so no history
	rejected      int             // calls of the gateway that the provider has rejected
	rejectedTurns int             // the turns that have had such a call
	trace         []string
}

func (c *agent) mark(kind string) string {
	c.marks++
	return fmt.Sprintf("%s-%04d", kind, c.marks)
}

// write returns a new message of up to this many tokens.
func (c *agent) write(role, kind string, tokens int) testnode.Message {
	return testnode.Message{Role: role, Text: c.mark(kind) + filler(c.rand.IntN(tokens))}
}

// callTools returns a reply with parallel calls, and sometimes with text before them.
func (c *agent) callTools(calls int) testnode.Message {
	reply := testnode.Message{Role: "assistant"}
	if c.rand.IntN(2) == 0 {
		reply = c.write("assistant", "reply", 10)
	}
	for range calls {
		arguments := testnode.JSON(doc{"sku": c.mark("sku")})
		reply.Calls = append(reply.Calls, testnode.ToolCall{ID: fmt.Sprint("call_", c.marks), Name: "lookup", Arguments: arguments})
	}
	return reply
}

func (c *agent) runTools(reply testnode.Message) (results []testnode.Message) {
	for _, call := range reply.Calls {
		result := c.write("tool", "result", 100)
		result.CallID = call.ID
		results = append(results, result)
	}
	return results
}

func (c *agent) retract(messages []testnode.Message) {
	for _, mark := range testnode.MarksOf(messages) {
		c.retracted[mark] = true
	}
}

// history returns the messages of the next request.
func (c *agent) history() []testnode.Message {
	history := append([]testnode.Message{{Role: "system", Text: "You sell saddles."}}, c.preamble...)
	for i, turn := range c.turns {
		history = append(history, turn...)
		if i == len(c.turns)-1 {
			question := &history[len(history)-len(turn)]
			question.Text = c.stamp + question.Text
		}
	}
	return history
}

func (c *agent) extendTurn(messages ...testnode.Message) {
	last := len(c.turns) - 1
	c.turns[last] = append(slices.Clip(c.turns[last]), messages...)
}

// ask makes a turn with a new question.
func (c *agent) ask() {
	c.turns = append(c.turns, []testnode.Message{c.write("user", "question", 150)})
	request := c.history()
	guardrailWins := c.guarded && c.rand.IntN(2) == 0
	if guardrailWins {
		c.runGuardrail(request)
	}
	if c.losesResponse {
		c.retract([]testnode.Message{c.send(request, c.write("assistant", "reply", 20))})
		c.attempt = 1
	}
	c.finishTurn()
	if c.guarded && !guardrailWins {
		c.runGuardrail(request)
	}
	c.guarded, c.losesResponse = false, false
}

// finishTurn runs up to two tool steps, and gets the final reply.
func (c *agent) finishTurn() {
	for range max(0, c.rand.IntN(5)-2) {
		reply := c.send(c.history(), c.callTools(1+c.rand.IntN(2)))
		c.extendTurn(reply)
		c.extendTurn(c.runTools(reply)...)
	}
	c.extendTurn(c.send(c.history(), c.write("assistant", "reply", 80)))
	c.thread = c.storedIn
}

// sendSide sends a request whose reply does not become part of the history.
func (c *agent) sendSide(history []testnode.Message) {
	c.send(history, c.write("assistant", "side", 20))
}

// sendTask sends a side request that offers no tools.
func (c *agent) sendTask(history []testnode.Message) {
	tools := c.tools
	c.tools = nil
	c.sendSide(history)
	c.tools = tools
}

// outputItems returns the output of a Responses reply, whole or streamed.
func (c *agent) outputItems(text string) []any {
	var body struct {
		Output   []any
		Response struct{ Output []any }
	}
	events := strings.Split(text, "data: ")
	require.NoError(c.t, json.Unmarshal([]byte(events[len(events)-1]), &body))
	return append(body.Output, body.Response.Output...)
}
