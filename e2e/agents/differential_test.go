package agents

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
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/suite"
)

var (
	firstSeed = flag.Int("first", 1, "the first seed of TestDifferential")
	seeds     = flag.Int("seeds", 5, "the number of seeds of TestDifferential")
	alone     = flag.Bool("alone", false, "give each client of TestDifferential one habit, to isolate a fault")
	restarts  = flag.Bool("restarts", false, "give each client of TestDifferential a node that restarts after each purge")
	questions = flag.Int("questions", 12, "the length of each conversation of TestDifferential")
	traced    = flag.Int("steps", 20, "the steps of a failed client that TestDifferential prints")
)

const (
	modelLimit  = 3000 // a history that is never shortened passes it after about 10 questions
	replyTokens = 200

	// maxRejections bounds the calls that the gateway may spend on learning a model's limit.
	maxRejections = 3
	// maxBlindRejections takes its place if the errors have an unknown wording: that many in three turns.
	maxBlindRejections = 3 * maxRejections
	// maxStorage bounds the stored text as a multiple of the conversation's. A copy of the history
	// for each request would be above 6.
	maxStorage = 3
	// maxDropped is how many innocent messages the gateway takes for copies of purged ones, in the
	// default conversations. Each is a loss for a user: lower this number, and never raise it.
	maxDropped = 0
)

// TestDifferential requires that the gateway is never worse than the provider alone.
func TestDifferential(t *testing.T) {
	suite.Basic(t)
	t.Parallel()
	g := newRig(t, withSecondTenant(t))
	var dropped atomic.Int64
	t.Cleanup(func() {
		t.Logf("the gateway has dropped %d excused messages", dropped.Load())
		if hasDefaultConversations() {
			require.LessOrEqual(t, int(dropped.Load()), maxDropped, "innocent messages that the model did not read")
		}
	})
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		for _, mode := range []string{"record", "auto"} {
			for number, api := range protocols {
				stream := uint64(number)
				for _, chosen := range habitSets(rand.New(rand.NewPCG(uint64(seed), stream))) {
					var names []string
					for _, h := range chosen {
						names = append(names, h.name)
					}
					stream += uint64(len(protocols))
					random := rand.New(rand.NewPCG(uint64(seed), stream))
					id := fmt.Sprintf("%d-%s-%s-%d.", seed, mode, api.name, stream)
					t.Run(fmt.Sprintf("%d/%s/%s/%s", seed, mode, api.name, strings.Join(names, ",")), func(t *testing.T) {
						t.Parallel()
						own := g
						if *restarts {
							own = newRig(t, withSecondTenant(t))
						}
						c := newClient(t, own, random, api, mode, id)
						c.converse(chosen)
						dropped.Add(int64(len(c.dropped)))
					})
				}
			}
		}
	}
}

// hasDefaultConversations reports whether no flag has changed what the clients send.
func hasDefaultConversations() bool {
	changed := func(name string) bool {
		f := flag.Lookup(name)
		return f.Value.String() != f.DefValue
	}
	return !slices.ContainsFunc([]string{"first", "seeds", "alone", "restarts", "questions"}, changed)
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

func newClient(t *testing.T, g *rig, random *rand.Rand, api *protocol, mode, id string) *client {
	c := &client{
		t: t, rig: g, rand: random, api: api, mode: mode, id: id, thread: id, keptTurns: 1 + random.IntN(4),
		retracted: map[string]bool{}, purged: map[string]bool{}, optional: map[string]bool{},
		excused: map[string]bool{}, dropped: map[string]bool{}, sentAsNew: map[string]bool{}, tools: []string{"lookup"},
	}
	c.model = g.provider.add(id, modelLimit, func(*exchange) message { return c.next })
	c.model.wording = wordings[random.IntN(len(wordings))]
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the last steps:\n" + strings.Join(c.trace[max(0, len(c.trace)-*traced):], "\n"))
		}
	})
	return c
}

func (c *client) converse(chosen []habit) {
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
	if c.model.wording.isUnknown() {
		allowed = maxBlindRejections
	}
	require.LessOrEqual(c.t, c.rejected, allowed, "calls that the provider has rejected")
}

// send sends a request to the provider and then through the gateway, and compares the two. The
// model replies with reply.
func (c *client) send(history []message, reply message) message {
	c.next = reply
	streamed := c.rand.IntN(2) == 0
	body := jsonText(with(c.api.encode(history, c.tools), doc{"model": c.id, "stream": streamed}))
	c.trace = append(c.trace, fmt.Sprintf("  sent %v, for %v", marksOf(history), marksOf([]message{reply})))

	send(c.t, "POST", c.rig.providerURL+c.api.path, body, nil)
	direct := c.model.take()[0]
	if !errors.Is(direct.err, errTooLong) {
		require.NoError(c.t, direct.err, "the client has made a bad request")
	}

	headers := map[string]string{"X-Fastpaca-Context": c.id, "X-Fastpaca-History": c.mode, "X-Stainless-Retry-Count": fmt.Sprint(c.attempt)}
	c.attempt = 0
	response, text := send(c.t, "POST", c.rig.url+c.api.path, body, headers)
	relayed := c.model.take()
	for _, x := range relayed {
		c.trace = append(c.trace, fmt.Sprintf("  read %v, %d tokens, error %v", marksOf(x.messages), x.tokens, x.err))
		for _, mark := range marksOf(x.messages) {
			require.False(c.t, c.purged[mark], "the purged %s went to the provider", mark)
		}
		if x.err != nil {
			require.ErrorIs(c.t, x.err, errTooLong, "the gateway has made a bad request")
			c.rejected++
		}
	}

	require.LessOrEqual(c.t, len(relayed), 1+maxRejections, "the calls of one turn")

	// A client that regenerates the reply to a purged question has nothing left to send.
	newest := marksOf(history[len(history)-1:])[0]
	if c.purged[newest] && response.StatusCode/100 == 4 {
		return reply
	}
	// This includes the requests that were too long for the provider alone.
	require.Equal(c.t, http.StatusOK, response.StatusCode, "the request failed: %s", text)
	if streamed {
		require.Contains(c.t, text, c.api.lastEvent)
	}
	require.NotContains(c.t, text, `"error":{`)
	for _, mark := range marksOf([]message{reply}) {
		require.Contains(c.t, text, mark)
		c.replies = append(c.replies, mark)
	}
	c.storedIn = cmp.Or(response.Header.Get("X-Fastpaca-Context"), c.id)
	c.trace = append(c.trace, "  stored in "+c.storedIn)
	c.checkRead(direct, relayed[len(relayed)-1])
	c.noteDropped(direct, relayed[len(relayed)-1])
	if c.api == responses {
		reply.items = c.outputItems(text)
	}
	return reply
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
func (c *client) checkSecondTenant() {
	headers := map[string]string{"Authorization": "Bearer " + secondKey, "X-Fastpaca-Context": "second:" + c.id, "X-Fastpaca-History": c.mode}
	history := []message{{role: "system", text: "You sell boats."}}
	c.next = message{role: "assistant", text: "Noted."}
	for _, size := range []int{(modelLimit - replyTokens) * 3 / 4, 10} {
		history = append(history, message{role: "user", text: c.mark("question") + words(size)})
		body := jsonText(with(c.api.encode(history, nil), doc{"model": c.id}))
		send(c.t, "POST", c.rig.providerURL+c.api.path, body, nil)
		send(c.t, "POST", c.rig.url+c.api.path, body, headers)
		calls := c.model.take()
		require.Len(c.t, calls, 2)
		require.NoError(c.t, calls[1].err)
		require.Equal(c.t, contentOf(calls[0].messages), contentOf(calls[1].messages), "the model read something else for the second tenant")
		history = append(history, c.next)
	}
}

// checkRead compares what the model has read through the gateway with what the client has sent.
func (c *client) checkRead(direct, relayed *exchange) {
	required := func(x *exchange) []string {
		return slices.DeleteFunc(marksOf(x.messages), func(mark string) bool { return c.optional[mark] })
	}
	sent, read := required(direct), required(relayed)
	if direct.messages[0].role == "system" {
		require.Equal(c.t, direct.messages[0], relayed.messages[0], "the model read other instructions")
	}
	if len(sent) == 0 { // all of it belongs to turns with a purged message
		return
	}
	if c.readsStored(direct.messages) {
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
	case direct.tokens < modelLimit/2:
		require.Equal(c.t, sent, read, "the request fits, but the model read something else")
	case !c.optional[marksOf(direct.messages[len(direct.messages)-1:])[0]]:
		require.Contains(c.t, read, sent[len(sent)-1], "the model did not read the newest message")
	}
}

// noteDropped notes the excused messages that the model has missed although the request fits.
func (c *client) noteDropped(direct, relayed *exchange) {
	if direct.tokens >= modelLimit/2 {
		return
	}
	read := marksOf(relayed.messages)
	for _, mark := range marksOf(direct.messages) {
		if c.excused[mark] && !c.purged[mark] && !slices.Contains(read, mark) {
			c.dropped[mark] = true
		}
	}
}

// readsStored reports whether the manual lets the model read more than a request has. Only auto
// does, and not if the client has put a message of its own in front of its history.
func (c *client) readsStored(request []message) bool {
	marks := marksOf(request)
	if !slices.ContainsFunc(request, func(m message) bool { return m.role == "assistant" }) {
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
func (c *client) purge() {
	if len(c.turns) == 0 {
		return
	}
	index := c.rand.IntN(len(c.turns))
	turn := c.turns[index]
	for _, mark := range marksOf([]message{turn[c.rand.IntN(len(turn))]}) {
		live := c.rig.liveView(c.t, c.thread)
		copies := strings.Count(jsonText(c.rig.log(c.t, c.thread)), mark)
		if c.rig.purge(c.t, c.thread, live, mark) == 0 {
			continue
		}
		// The client's history lacks the second copy, such as a guardrail's.
		if copies > 1 && mark == marksOf(turn)[0] && index == len(c.turns)-2 {
			c.excuseUnstamped()
		}
		// As the manual says, a purge does not find another context's version with other retrieved
		// text. It must find an equal one.
		if c.thread != c.id && c.stamp != "" {
			isEqual := func(m doc) bool { return strings.Contains(jsonText(live), jsonText(m["content"])) }
			c.rig.purge(c.t, c.id, slices.DeleteFunc(c.rig.liveView(c.t, c.id), isEqual), mark)
		}
		c.trace = append(c.trace, "  purged "+mark)
		c.purged[mark] = true
		for _, mark := range marksOf(turn) {
			c.optional[mark] = true
		}
		if *restarts {
			c.rig.restart(c.t)
			c.rejected = 0 // the node learns the limit again
		}
	}
}

// checkStorage requires every reply but no purged message in the logs, and bounds their size.
func (c *client) checkStorage() {
	logs := jsonText(c.rig.logs(c.t, c.id))
	for mark := range c.purged {
		require.False(c.t, strings.Contains(logs, mark), "the purged %s is in a log", mark)
	}
	for _, mark := range c.replies {
		require.True(c.t, c.optional[mark] || strings.Contains(logs, mark), "%s is in no log", mark)
	}
	stored := len(marksIn(logs))
	require.LessOrEqual(c.t, stored, maxStorage*c.marks, "storage is not linear")

	live := marksIn(jsonText(c.rig.liveView(c.t, c.thread)))
	c.trace = append(c.trace, fmt.Sprint("live view ", live))
	seen := map[string]bool{}
	for _, mark := range live {
		require.False(c.t, seen[mark] && !c.sentAsNew[mark], "the live view has %s twice", mark)
		seen[mark] = true
	}
	last := marksOf(c.turns[len(c.turns)-1])
	require.Equal(c.t, last, live[max(0, len(live)-len(last)):], "the live view does not end with the last turn")
}
