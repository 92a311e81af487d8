package tests_test

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

var (
	firstSeed = flag.Int("first", 1, "the first seed of TestDifferential")
	seeds     = flag.Int("seeds", 2, "the number of seeds of TestDifferential")
	alone     = flag.Bool("alone", false, "give each client of TestDifferential one habit, to isolate a fault")
	restarts  = flag.Bool("restarts", false, "restart the node of TestDifferential after each purge")
	questions = flag.Int("questions", 12, "the length of each conversation of TestDifferential")
	traced    = flag.Int("steps", 20, "the steps of a failed client that TestDifferential prints")
)

const (
	modelLimit  = 3000 // a history that is never shortened passes it after about 10 questions
	replyTokens = testnode.ReplyTokens

	// maxRejections bounds the calls that the gateway may spend on learning a model's limit.
	maxRejections = 3
	// maxBlindRejections takes its place if the errors have an unknown wording: that many in three turns.
	// Beside those, each turn tries its whole window once.
	maxBlindRejections = 3 * maxRejections
	// maxStorage bounds the stored text as a multiple of the conversation's. A copy of the history
	// for each request would be above 6.
	maxStorage = 3
	// maxDropped is how many innocent messages the gateway takes for copies of purged ones, in the
	// default conversations. Each is a loss for a user: lower this number, and never raise it.
	maxDropped = 0
)

// TestDifferential requires that the gateway is never worse than the provider alone. Seeded clients
// send each request to a strict model, and again through the gateway. For a longer search:
//
//	go test ./feature/gateway/tests -run TestDifferential -first 100 -seeds 200
//	go test ./feature/gateway/tests -run TestDifferential -seeds 10 -restarts
func TestDifferential(t *testing.T) {
	dropped := 0
	for seed := *firstSeed; seed < *firstSeed+sized(*seeds, 1); seed++ {
		for _, mode := range []string{"record", "auto"} {
			t.Run(fmt.Sprint(seed, "/", mode), func(t *testing.T) {
				withNodes(t, 1, withSecondTenant(t), func(_ *testing.T, g *rig) { dropped += g.runAgents(uint64(seed), mode) })
			})
		}
	}
	t.Logf("the gateway has dropped %d excused messages", dropped)
	if hasDefaultConversations() {
		require.LessOrEqual(t, dropped, maxDropped, "innocent messages that the model did not read")
	}
}

// runAgents holds the conversations of a seed, and returns how many excused messages the model missed.
func (g *rig) runAgents(seed uint64, mode string) (dropped int) {
	for number, api := range testnode.APIs {
		stream := uint64(number)
		sets := habitSets(rand.New(rand.NewPCG(seed, stream)))
		for _, chosen := range sized(sets, sets[:1]) {
			stream += uint64(len(testnode.APIs))
			id := fmt.Sprintf("%d-%s-%s-%d.", seed, mode, api.Name, stream)
			c := newClient(g.T, g, rand.New(rand.NewPCG(seed, stream)), api, mode, id)
			c.converse(chosen)
			dropped += len(c.dropped)
		}
	}
	return dropped
}

// hasDefaultConversations reports whether no flag has changed what the clients send.
func hasDefaultConversations() bool {
	changed := func(name string) bool {
		f := flag.Lookup(name)
		return f.Value.String() != f.DefValue
	}
	const countedSeeds = 5 // those that maxDropped holds for
	return *seeds <= countedSeeds && !slices.ContainsFunc([]string{"first", "alone", "restarts", "questions"}, changed)
}

// habitSets deals all habits out to a few clients, which also purge.
func habitSets(random *rand.Rand) (sets [][]habit) {
	if *alone {
		for _, h := range habits {
			sets = append(sets, []habit{h}, []habit{h, purging})
		}
		return sets
	}
	shuffled := slices.Clone(habits)
	random.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	for set := range slices.Chunk(shuffled, 3) {
		sets = append(sets, append(set, purging))
	}
	return sets
}

func newClient(t *testing.T, g *rig, random *rand.Rand, api *testnode.API, mode, id string) *agent {
	c := &agent{
		t: t, rig: g, rand: random, api: api, mode: mode, id: id, thread: id, keptTurns: 1 + random.IntN(4),
		retracted: map[string]bool{}, purged: map[string]bool{}, optional: map[string]bool{},
		excused: map[string]bool{}, dropped: map[string]bool{}, sentAsNew: map[string]bool{}, tools: []string{"lookup"},
	}
	c.model = g.AddModel(id, modelLimit, func(*testnode.Exchange) testnode.Message { return c.next })
	c.model.Wording = testnode.Wordings[random.IntN(len(testnode.Wordings))]
	return c
}

func (c *agent) converse(chosen []habit) {
	defer func() {
		if c.t.Failed() {
			c.t.Logf("the last steps of %s\n%s", c.id, strings.Join(c.trace[max(0, len(c.trace)-*traced):], "\n"))
		}
	}()
	for range *questions {
		for _, h := range chosen {
			if c.rand.Float64() < h.chance {
				c.trace = append(c.trace, h.name)
				h.act(c)
			}
		}
		c.ask()
	}
	c.checkStorage()
	c.checkSecondTenant()
	allowed := maxRejections
	if c.model.Wording.IsUnknown() {
		allowed = maxBlindRejections + c.rejectedTurns
	}
	require.LessOrEqual(c.t, c.rejected, allowed, "calls that the provider has rejected")
}

// send sends a request to the provider and then through the gateway, and compares the two. The
// model replies with reply.
func (c *agent) send(history []testnode.Message, reply testnode.Message) testnode.Message {
	c.next = reply
	streamed := c.rand.IntN(2) == 0
	body := testnode.JSON(testnode.With(c.api.Encode(history, c.tools), doc{"model": c.id, "stream": streamed}))
	c.trace = append(c.trace, fmt.Sprintf("  sent %v, for %v", testnode.MarksOf(history), testnode.MarksOf([]testnode.Message{reply})))

	c.sendDirectly(body)
	direct := c.model.Take()[0]
	if !errors.Is(direct.Err, testnode.ErrTooLong) {
		require.NoError(c.t, direct.Err, "the client has made a bad request")
	}

	headers := []string{"X-Fastpaca-Context", c.id, "X-Fastpaca-History", c.mode, "X-Stainless-Retry-Count", fmt.Sprint(c.attempt)}
	c.attempt = 0
	response := c.rig.Do("POST", c.api.Path, body, headers...)
	text := response.Text
	relayed := c.model.Take()
	for _, x := range relayed {
		c.trace = append(c.trace, fmt.Sprintf("  read %v, %d tokens, error %v", testnode.MarksOf(x.Messages), x.Tokens, x.Err))
		for _, mark := range testnode.MarksOf(x.Messages) {
			require.False(c.t, c.purged[mark], "the purged %s went to the provider", mark)
		}
		if x.Err != nil {
			require.ErrorIs(c.t, x.Err, testnode.ErrTooLong, "the gateway has made a bad request")
			c.rejected++
		}
	}

	if len(relayed) > 1 {
		c.rejectedTurns++
	}
	mostCalls := 1 + maxRejections
	if c.model.Wording.IsUnknown() {
		mostCalls++ // the turn tries its whole window first
	}
	require.LessOrEqual(c.t, len(relayed), mostCalls, "the calls of one turn")

	// A client that regenerates the reply to a purged question has nothing left to send.
	newest := testnode.MarksOf(history[len(history)-1:])[0]
	if c.purged[newest] && response.Status/100 == 4 {
		return reply
	}
	// This includes the requests that were too long for the provider alone.
	require.Equal(c.t, http.StatusOK, response.Status, "the request failed: %s", text)
	if streamed {
		require.Contains(c.t, text, c.api.LastEvent)
	}
	require.NotContains(c.t, text, `"error":{`)
	for _, mark := range testnode.MarksOf([]testnode.Message{reply}) {
		require.Contains(c.t, text, mark)
		c.replies = append(c.replies, mark)
	}
	c.storedIn = cmp.Or(response.Header.Get("X-Fastpaca-Context"), c.id)
	c.trace = append(c.trace, "  stored in "+c.storedIn)
	c.checkRead(direct, relayed[len(relayed)-1])
	c.noteDropped(direct, relayed[len(relayed)-1])
	if c.api == testnode.ResponsesAPI {
		reply.Items = c.outputItems(text)
	}
	return reply
}

// sendDirectly sends a request to the provider alone.
func (c *agent) sendDirectly(body string) {
	c.rig.on(c.rig.server.ProviderURL).as(testnode.UpstreamKey).Do("POST", c.api.Path, body)
}

const secondKey = "the-key-of-the-second-tenant"

// withSecondTenant returns the settings that add a key for the contexts with the prefix "second:".
func withSecondTenant(t *testing.T) map[string]string {
	file := filepath.Join(t.TempDir(), "keys")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "second write prefix=second: sha256:%x\n", sha256.Sum256([]byte(secondKey))), 0o600))
	return map[string]string{"FASTPACA_API_KEYS_FILE": file}
}

// checkSecondTenant holds another tenant's conversation with the client's model. It barely fits, so
// any limit that the client has taught the node would cut it.
func (c *agent) checkSecondTenant() {
	headers := []string{"X-Fastpaca-Context", "second:" + c.id, "X-Fastpaca-History", c.mode}
	history := []testnode.Message{{Role: "system", Text: "You sell boats."}}
	c.next = testnode.Message{Role: "assistant", Text: "Noted."}
	for _, size := range []int{(modelLimit - replyTokens) * 3 / 4, 10} {
		history = append(history, testnode.Message{Role: "user", Text: c.mark("question") + filler(size)})
		body := testnode.JSON(testnode.With(c.api.Encode(history, nil), doc{"model": c.id}))
		c.sendDirectly(body)
		c.rig.as(secondKey).Do("POST", c.api.Path, body, headers...)
		calls := c.model.Take()
		require.Len(c.t, calls, 2)
		require.NoError(c.t, calls[1].Err)
		require.Equal(c.t, testnode.ContentOf(calls[0].Messages), testnode.ContentOf(calls[1].Messages), "the model read something else for the second tenant")
		history = append(history, c.next)
	}
}

// checkRead compares what the model has read through the gateway with what the client has sent.
func (c *agent) checkRead(direct, relayed *testnode.Exchange) {
	required := func(x *testnode.Exchange) []string {
		return slices.DeleteFunc(testnode.MarksOf(x.Messages), func(mark string) bool { return c.optional[mark] })
	}
	sent, read := required(direct), required(relayed)
	if direct.Messages[0].Role == "system" {
		require.Equal(c.t, direct.Messages[0], relayed.Messages[0], "the model read other instructions")
	}
	if len(sent) == 0 { // all of it belongs to turns with a purged message
		return
	}
	if c.readsStored(direct.Messages) {
		// The model may also read older messages, and the steps that the request omits.
		read = read[max(0, lastIndex(read, sent[0])):]
		for _, mark := range read {
			require.False(c.t, c.retracted[mark], "the model read %s, which the client has replaced", mark)
		}
		read = slices.DeleteFunc(read, func(mark string) bool { return !slices.Contains(sent, mark) })
	}
	require.Subset(c.t, sent, read, "the model read what the client did not send")

	// Near the limit, the gateway's estimate decides how much is cut.
	switch {
	case direct.Tokens < modelLimit/2:
		require.Equal(c.t, sent, read, "the request fits, but the model read something else")
	case !c.optional[testnode.MarksOf(direct.Messages[len(direct.Messages)-1:])[0]]:
		require.Contains(c.t, read, sent[len(sent)-1], "the model did not read the newest message")
	}
}

// noteDropped notes the excused messages that the model has missed although the request fits.
func (c *agent) noteDropped(direct, relayed *testnode.Exchange) {
	if direct.Tokens >= modelLimit/2 {
		return
	}
	read := testnode.MarksOf(relayed.Messages)
	for _, mark := range testnode.MarksOf(direct.Messages) {
		if c.excused[mark] && !c.purged[mark] && !slices.Contains(read, mark) {
			c.dropped[mark] = true
		}
	}
}

// readsStored reports whether the manual lets the model read more than a request has. Only auto
// does, and not if the client has put a message of its own in front of its history.
func (c *agent) readsStored(request []testnode.Message) bool {
	marks := testnode.MarksOf(request)
	if !slices.ContainsFunc(request, func(m testnode.Message) bool { return m.Role == "assistant" }) {
		for _, mark := range marks {
			c.sentAsNew[mark] = true
		}
	}
	inserted := strings.HasPrefix(marks[0], "summary") || strings.HasPrefix(marks[0], "state")
	return c.mode == "auto" && (!inserted || c.sentAsNew[marks[0]] || c.optional[marks[0]])
}

func lastIndex(marks []string, wanted string) int {
	for i, mark := range slices.Backward(marks) {
		if mark == wanted {
			return i
		}
	}
	return -1
}

// purge purges a message that the client goes on sending, as an operator would who has found it.
func (c *agent) purge() {
	if len(c.turns) == 0 {
		return
	}
	index := c.rand.IntN(len(c.turns))
	turn := c.turns[index]
	for _, mark := range testnode.MarksOf([]testnode.Message{turn[c.rand.IntN(len(turn))]}) {
		live := c.rig.Live(c.thread)
		copies := strings.Count(testnode.JSON(c.rig.Log(c.thread)), mark)
		if c.rig.purge(c.thread, live, mark) == 0 {
			continue
		}
		// The client's history lacks the second copy, such as a guardrail's.
		if copies > 1 && mark == testnode.MarksOf(turn)[0] && index == len(c.turns)-2 {
			c.excuseUnstamped()
		}
		// As the manual says, a purge does not find another context's version with other retrieved
		// text. It must find an equal one.
		if c.thread != c.id && c.stamp != "" {
			isEqual := func(m doc) bool { return strings.Contains(testnode.JSON(live), testnode.JSON(m["content"])) }
			c.rig.purge(c.id, slices.DeleteFunc(c.rig.Live(c.id), isEqual), mark)
		}
		c.trace = append(c.trace, "  purged "+mark)
		c.purged[mark] = true
		for _, mark := range testnode.MarksOf(turn) {
			c.optional[mark] = true
		}
		if *restarts {
			c.rig.server.Restart()
			c.rejected = 0 // the node learns the limit again
		}
	}
}

// checkStorage requires every reply but no purged message in the logs, and bounds their size.
func (c *agent) checkStorage() {
	logs := testnode.JSON(c.rig.Logs(c.id))
	for mark := range c.purged {
		require.False(c.t, strings.Contains(logs, mark), "the purged %s is in a log", mark)
	}
	for _, mark := range c.replies {
		require.True(c.t, c.optional[mark] || strings.Contains(logs, mark), "%s is in no log", mark)
	}
	stored := len(testnode.MarksIn(logs))
	require.LessOrEqual(c.t, stored, maxStorage*c.marks, "storage is not linear")

	live := testnode.MarksIn(testnode.JSON(c.rig.Live(c.thread)))
	c.trace = append(c.trace, fmt.Sprint("live view ", live))
	seen := map[string]bool{}
	for _, mark := range live {
		require.False(c.t, seen[mark] && !c.sentAsNew[mark], "the live view has %s twice", mark)
		seen[mark] = true
	}
	last := testnode.MarksOf(c.turns[len(c.turns)-1])
	require.Equal(c.t, last, live[max(0, len(live)-len(last)):], "the live view does not end with the last turn")
}
