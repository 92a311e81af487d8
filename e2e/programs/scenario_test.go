package programs

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

const (
	// instructions is the system prompt of each driver.
	instructions = "Answer briefly."
	// budget is the limit of a request, which the chat exceeds after about nine questions.
	budget     = 4000
	replyWords = 300
	questions  = 16
)

func mark(kind string, n int) string { return fmt.Sprintf("%s-%04d", kind, n) }

// skusOf returns the articles that the model looks up for a question. Every third has parallel calls.
func skusOf(question int) []int {
	if question%3 == 0 {
		return []int{question, 100 + question}
	}
	return []int{question}
}

// exchangeOf returns the marks of a question and of all that follows it.
func exchangeOf(question int) []string {
	marks := []string{mark("question", question)}
	// Every fourth call comes with some text.
	if question%4 == 2 {
		marks = append(marks, mark("side", question))
	}
	for _, kind := range []string{"sku", "result"} {
		for _, sku := range skusOf(question) {
			marks = append(marks, mark(kind, sku))
		}
	}
	return append(marks, mark("reply", question))
}

func thoughtBeforeCalls(question int) string { return fmt.Sprintf("I must look up %d.", question) }

// isSideRequest reports whether a request is one for a title or the like. Those of the chat have its system prompt.
func isSideRequest(x *testnode.Exchange) bool { return x.Messages[0].Role != "system" }

// answer is the model. It calls the tool for the newest question, and then replies.
func answer(x *testnode.Exchange) testnode.Message {
	if isSideRequest(x) {
		return testnode.Message{Role: "assistant", Text: `{"title":"Stock","tags":["Shop"],"follow_ups":["More?"]}`}
	}
	question := 0
	for _, m := range testnode.MarksOf(x.Messages) {
		_, _ = fmt.Sscanf(m, "question-%d", &question) // other marks leave it unchanged
	}
	if x.Messages[len(x.Messages)-1].Role == "tool" {
		// Some programs trim the white space of a reply.
		text := mark("reply", question) + " is ready, Marić:" + testnode.Words(replyWords) + "\n"
		return testnode.Message{Role: "assistant", Text: text, Thought: fmt.Sprintf("I can answer %d.", question)}
	}
	reply := testnode.Message{Role: "assistant", Thought: thoughtBeforeCalls(question)}
	if slices.Contains(exchangeOf(question), mark("side", question)) {
		reply.Text = mark("side", question)
	}
	for _, sku := range skusOf(question) {
		arguments := fmt.Sprintf(`{"sku": %q}`, mark("sku", sku))
		// LiteLLM would replace an id that has only digits after call_.
		reply.Calls = append(reply.Calls, testnode.ToolCall{ID: fmt.Sprintf("call_Q%04d", sku), Name: "lookup", Arguments: arguments})
	}
	return reply
}

// play has three turns with a tool, an edit if the program has one, a restart of the node and of
// the program, and then turns until the chat is well past its budget.
func (r *run) play() {
	j := &judge{run: r}
	d := r.startDriver()
	for question := 1; question <= questions; question++ {
		command := "ask"
		if question%2 == 0 {
			command = "stream"
		}
		if question == 4 && r.edits {
			command = "edit"
			j.questions = j.questions[:len(j.questions)-1]
		}
		if question == 5 {
			d.stop()
			r.server.Kill()
			require.NoError(r.t, r.server.Start(nil))
			d = r.startDriver()
		}
		j.questions = append(j.questions, question)
		reply := d.send(command, mark("question", question))
		require.True(r.t, strings.Contains(reply, mark("reply", question)), "the reply to question %d is %.300q", question, reply)
		j.checkModel()
		j.checkStore()
	}
	require.True(r.t, j.wasCut, "the chat never exceeded its budget")
	j.checkContexts()
}
