package programs

import (
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

const (
	// maxTokens allows for the mock's tokenizer, which differs from the store's.
	maxTokens = budget * 5 / 4
	// minCutTokens is the least that a request must keep once older messages are cut.
	minCutTokens = budget / 3
	// keptExchanges is the number of newest exchanges that a cut must leave whole.
	keptExchanges = 3
)

// judge compares what the model and the store received with the conversation that the user sees.
type judge struct {
	*run
	questions []int // of that conversation
	wasCut    bool
}

// conversation returns the marks of the whole chat.
func (j *judge) conversation() (marks []string) {
	for _, question := range j.questions {
		marks = append(marks, exchangeOf(question)...)
	}
	return marks
}

// checkModel checks the requests of the newest question: one for the calls, and one for the reply.
func (j *judge) checkModel() {
	var requests []*testnode.Exchange
	for _, x := range j.takeExchanges() {
		j.t.Logf("the model read %v, %d tokens", testnode.MarksOf(x.Messages), x.Tokens)
		assert.NoError(j.t, x.Err, "the provider rejected a request")
		if isSideRequest(x) {
			assert.Len(j.t, x.Messages, 1, "a side request got a history")
		} else {
			requests = append(requests, x)
		}
	}
	require.Len(j.t, requests, 2)

	all := j.conversation()
	question := slices.Index(all, mark("question", j.questions[len(j.questions)-1]))
	j.checkRequest(requests[0], all[:question+1])
	j.checkRequest(requests[1], all[:len(all)-1])
	j.checkReasoning(requests[0], requests[1])
}

// checkRequest requires the system prompt once, and then the conversation up to its newest message.
// Only a full request may lack older messages.
func (j *judge) checkRequest(x *testnode.Exchange, want []string) {
	assert.Equal(j.t, 1, strings.Count(testnode.ContentOf(x.Messages), instructions), "copies of the system prompt")
	assert.LessOrEqual(j.t, x.Tokens, maxTokens)

	read := j.inOneStep(testnode.MarksOf(x.Messages))
	if len(read) < len(want) {
		j.wasCut = true
		assert.GreaterOrEqual(j.t, x.Tokens, minCutTokens, "messages that fit are missing: %v", read)
		newest := slices.Index(want, mark("question", j.questions[max(0, len(j.questions)-keptExchanges)]))
		older := slices.DeleteFunc(slices.Clone(want[:newest]), func(m string) bool { return !slices.Contains(read, m) })
		want = append(older, want[newest:]...)
	}
	assert.Equal(j.t, want, read)
}

// checkReasoning requires that the model gets the reasoning for its calls back with their results.
func (j *judge) checkReasoning(first, second *testnode.Exchange) {
	// A signature holds only after the same messages.
	isValid := strings.HasPrefix(testnode.ContentOf(second.Messages), testnode.ContentOf(first.Messages))
	// The gateway relays a request that fits, rather than a window that lacks some of its messages.
	mayBeRelayed := j.dropsReasoning && j.wasCut
	// Split calls are an edit of the reply, which may invalidate its thinking in a window with a cut.
	question := j.questions[len(j.questions)-1]
	isEdited := j.splitsCalls && len(skusOf(question)) > 1 && j.wasCut
	if !isValid || mayBeRelayed || isEdited {
		return
	}
	thought := thoughtBeforeCalls(question)
	hasThought := slices.ContainsFunc(second.Messages, func(m testnode.Message) bool { return m.Thought == thought })
	assert.True(j.t, hasThought, "the calls of the current turn have lost their reasoning")
}

// inOneStep moves each call before the results that precede it, if the program splits parallel calls.
func (j *judge) inOneStep(marks []string) []string {
	for i := 1; j.splitsCalls && i < len(marks); i++ {
		if strings.HasPrefix(marks[i-1], "result") && strings.HasPrefix(marks[i], "sku") {
			marks[i-1], marks[i] = marks[i], marks[i-1]
		}
	}
	return marks
}

// checkStore requires that the live view has each message of the conversation once, in order.
func (j *judge) checkStore() {
	assert.Equal(j.t, j.conversation(), j.inOneStep(marksOfStored(j.rig.Live(j.chatID()))), "the stored chat")
}

// marksOfStored returns the marks of stored messages. A program may repeat a message's text in other fields.
func marksOfStored(messages []testnode.Doc) (all []string) {
	for _, m := range messages {
		var marks []string
		for _, mark := range testnode.MarksIn(testnode.JSON(m)) {
			if !slices.Contains(marks, mark) {
				marks = append(marks, mark)
			}
		}
		all = append(all, marks...)
	}
	return all
}

// chatID returns the id of the one context with the chat, which must belong to its user.
func (j *judge) chatID() string {
	ids := slices.DeleteFunc(j.rig.Listed(""), func(id string) bool {
		return j.sideSuffix != "" && strings.HasSuffix(id, j.sideSuffix)
	})
	require.Len(j.t, ids, 1, "contexts with the chat")
	return ids[0]
}

// checkContexts requires that each context has an owner, and that no message was stored again.
func (j *judge) checkContexts() {
	for _, id := range j.rig.Listed("") {
		metadata, _ := j.rig.OK("GET", testnode.ContextPath(id), nil).Body()["metadata"].(testnode.Doc)
		assert.NotEmpty(j.t, metadata["user"], "the owner of %s", id)
	}
	logged := marksOfStored(j.rig.Log(j.chatID()))
	if j.splitsCalls {
		// The log also has the replaced form of those calls, and their text.
		logged = slices.DeleteFunc(logged, func(m string) bool { return strings.HasPrefix(m, "sku") || strings.HasPrefix(m, "side") })
	}
	slices.Sort(logged)
	assert.Equal(j.t, slices.Compact(slices.Clone(logged)), logged, "the log")
}
