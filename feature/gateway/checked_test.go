package gateway

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/internal/testkit/memfind"
	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/fastpaca/context-store/store/turn"
)

const (
	chatPath, messagesPath, responsesPath = "/v1/chat/completions", "/v1/messages", "/v1/responses"

	firstQuestion = `{"role":"user","content":"Hello."}`
)

// rewrittenItems are spellings that must not need storeItem twice. TEXT stands for a text.
var rewrittenItems = []string{
	`{"role":"user","content":"TEXT"}`,
	`{"role":"assistant","content":"TEXT"}`,
	`{"role":"user","content":[{"type":"input_text","text":"TEXT"}]}`,
	`{"type":"message","role":"assistant","content":[{"type":"output_text","text":"TEXT"}]}`,
	`{"type":"function_call","call_id":"c","name":"f","arguments":"TEXT"}`,
	`{"type":"function_call_output","call_id":"c","output":"TEXT"}`,
	`{"id":"rs_1","type":"reasoning","summary":[],"encrypted_content":"TEXT"}`,
}

// spellings are the messages of each protocol.
var spellings = map[string][]string{
	chatPath: {
		`{"role":"user","content":"TEXT"}`,
		`{ "content" : "TEXT", "role" : "assistant" }`,
		`{"role":"assistant","content":null,"tool_calls":[{"id":"c","function":{"name":"f","arguments":"{}"}}]}`,
		`{"role":"tool","tool_call_id":"c","content":"TEXT"}`,
		`{"role":"system","content":"TEXT"}`,
	},
	messagesPath: {
		`{"role":"user","content":"TEXT"}`,
		`{"role":"assistant","content":[{"type":"tool_use","id":"c","name":"f","input":{"n":1}}]}`,
		`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c","content":"TEXT"}]}`,
	},
	responsesPath: slices.Concat(rewrittenItems, []string{
		`{"role":"assistant","content":" "}`, // an empty reply gets another kind of id
		`{"role":"user","content":"TEXT","name":"n"}`,
		`{"role":"developer","content":"TEXT"}`,
		`{"type":"message","role":"user","content":"TEXT"}`,
		`{"type":"function_call","id":"fc_1","call_id":"c","name":"f","arguments":"TEXT"}`,
		`{"type":"function_call_output","call_id":"c","output":"TEXT","status":"incomplete"}`,
		`{"type":"reasoning","content":null,"encrypted_content":"TEXT"}`,
		`{"type":"item_reference","id":"msg_1"}`,
		`{"id":"msg_1"}`,
	}),
}

// gatewayOf returns a gateway whose node has this much memory. 0 stands for a large node.
func gatewayOf(memory int64) *gateway {
	to := &upstream.Client{}
	return newGateway(Config{OpenAI: to, Anthropic: to, Memory: quota.Plan{Total: memory}})
}

func listName(path string) string {
	if path == responsesPath {
		return "input"
	}
	return "messages"
}

// longBody returns a request that is long enough for the cache.
func longBody(path string, messages ...string) string {
	return `{"model":"m","` + listName(path) + `":[` + strings.Join(messages, ",") + `],"user":"` + strings.Repeat("u", minCheckedBody) + `"}`
}

// parsed is all that the rest of the gateway gets from the code that uses the cache.
type parsed struct {
	Err             error
	Fields          jsonscan.Fields
	Messages, Items [][]byte
	Refers          bool
}

// parseAs reads a request as its route does. It also returns what the request has left in the cache.
func parseAs(g *gateway, caller, path, body string) (p parsed, left checkedList) {
	sent := httptest.NewRequest("POST", path, strings.NewReader(body))
	sent.Header.Set(feature.CallerHeader, caller)
	handler := g.reading(listName(path), func(_ http.ResponseWriter, r *request) (err error) {
		if path == responsesPath {
			p.Items, err = r.inputItems()
		} else {
			err = r.checkMessages()
		}
		p.Fields, p.Messages, p.Refers = r.fields, r.messages, r.refers
		left = r.checked
		return err
	})
	p.Err = handler(nil, sent, &feature.Caller{})
	return p, left
}

// resender is a client that changes its history between the steps.
type resender struct {
	rng     *rand.Rand
	path    string
	history []string
}

func (c *resender) message() string {
	all := spellings[c.path]
	text := fmt.Sprint(strings.Repeat(`é \"}`, c.rng.IntN(20)), c.rng.IntN(10))
	return strings.Replace(all[c.rng.IntN(len(all))], "TEXT", text, 1)
}

// edit makes a change that lasts, or none.
func (c *resender) edit() {
	at := c.rng.IntN(len(c.history))
	switch c.rng.IntN(10) {
	case 0:
		c.history[at] = c.message()
	case 1:
		c.history[at] = strings.Replace(c.history[at], "é", "è", 1) // of the same size
	case 2:
		c.history = slices.Insert(c.history, at, c.message())
	case 3:
		c.history = slices.Delete(c.history, at, at+1)
	case 4:
		c.history = c.history[:at+1]
	case 5:
		c.history = slices.Insert(c.history, 0, `{"role":"system","content":"Be brief."}`)
	}
}

// body returns the next request. Half of them have a fault or an oddity, which does not last.
func (c *resender) body() string {
	sent := slices.Clone(c.history)
	at := c.rng.IntN(len(sent))
	m := sent[at]
	inside := c.rng.IntN(len(m))
	faults := []string{
		m[:inside] + "\xff" + m[inside+1:], m[:inside] + `"` + m[inside+1:], m[:inside], m[:len(m)-1] + "]", m + "}", m + ",",
		m[:len(m)-1] + `,"cache_control":{"type":"ephemeral"}}`, " \n" + m + " ", "12", "123", "{}", "null",
	}
	switch c.rng.IntN(10) {
	case 0, 1, 2:
		sent[at] = faults[c.rng.IntN(len(faults))]
	case 3: // the body ends within the list
		list := strings.Join(sent, ",")
		return strings.Repeat(" ", minCheckedBody) + `{"` + listName(c.path) + `":[` + list[:c.rng.IntN(len(list)+1)]
	case 4: // the last of two fields counts
		again := []string{`"Hi."`, "[" + strings.Join(sent[at:], ",") + "]"}[c.rng.IntN(2)]
		return strings.Replace(longBody(c.path, sent...), `],"user":`, `],"`+listName(c.path)+`":`+again+`,"user":`, 1)
	}
	return longBody(c.path, sent...)
}

// step returns the next request.
func (c *resender) step() string {
	c.history = append(c.history, c.message(), c.message(), c.message())
	c.edit()
	return c.body()
}

// TestWarmCacheChangesNoResult: the clients of a protocol run at once, with equal credentials and
// openings, so they also replace each other's lists.
func TestWarmCacheChangesNoResult(t *testing.T) {
	const clients = 4
	steps := 300
	if testing.Short() {
		steps = 60
	}
	for path := range spellings {
		warm := gatewayOf(0)
		var running sync.WaitGroup
		for seed := range uint64(clients) {
			running.Go(func() {
				c := resender{rng: rand.New(rand.NewPCG(seed, 1)), path: path, history: []string{firstQuestion}}
				rejected := 0
				for step := range steps {
					body := c.step()
					want, _ := parseAs(&gateway{Config: warm.Config}, "", path, body) // its cache keeps nothing
					for range 2 {
						got, _ := parseAs(warm, fmt.Sprint(seed/2), path, body)
						if !assert.Equal(t, want, got, "%s, seed %d, step %d", path, seed, step) {
							return
						}
					}
					if want.Err != nil {
						rejected++
					}
				}
				assert.True(t, steps/10 < rejected && rejected < steps/2, "%s: %d requests were rejected", path, rejected)
			})
		}
		running.Wait()
	}
}

// TestOnlyTheSameCallerSkipsACheck plants the entry that a collision of hashes would give. A request
// that accepts the malformed message has not checked it.
func TestOnlyTheSameCallerSkipsACheck(t *testing.T) {
	const valid, malformed = `{"role":"user","content":"a"}`, `{"role":"user","content":'a'}`
	for path := range spellings {
		g := gatewayOf(0)
		_, list := parseAs(g, "ann", path, longBody(path, firstQuestion, valid, valid))
		list.messages[1].hash = turn.KeyOfBytes([]byte(malformed))
		list.remember()

		body := longBody(path, firstQuestion, valid, malformed)
		got, _ := parseAs(g, "bob", path, body)
		require.ErrorContains(t, got.Err, "not valid JSON", path)

		// Neither Bob's own history nor a rejected request replaces Ann's list.
		got, _ = parseAs(g, "bob", path, longBody(path, firstQuestion, valid))
		require.NoError(t, got.Err, path)
		got, _ = parseAs(g, "ann", path, longBody(path, firstQuestion, malformed))
		require.ErrorContains(t, got.Err, "not valid JSON", path)

		// An edit before it does not make the message new.
		got, _ = parseAs(g, "ann", path, longBody(path, firstQuestion, firstQuestion, malformed))
		require.NoError(t, got.Err, path)
	}
}

func TestChatsWithOnePromptHaveTheirOwnLists(t *testing.T) {
	g := gatewayOf(0)
	g.ContextFrom = []Source{{"header", "Session-Id"}}
	keyOf := func(prompt, question string, header ...string) uint64 {
		body := longBody(chatPath, `{"role":"system","content":"`+prompt+`"}`, `{"role":"user","content":"`+question+`"}`)
		r := &request{Request: httptest.NewRequest("POST", chatPath, nil), body: []byte(body), list: "messages", caller: &feature.Caller{}}
		if header != nil {
			r.Header.Set(header[0], header[1])
		}
		require.NoError(t, r.parse(&g.Settings, &g.checked))
		return r.checked.key
	}
	key := keyOf("It is 9:00.", "Hi.")
	require.Equal(t, key, keyOf("It is 9:01.", "Hi."))
	require.NotEqual(t, key, keyOf("It is 9:00.", "Hello."))
	require.NotEqual(t, key, keyOf("It is 9:00.", "Hi.", headerContext, "other"))
	require.NotEqual(t, key, keyOf("It is 9:00.", "Hi.", "Session-Id", "other"))
}

func TestCommonItemsAreRebuiltOnce(t *testing.T) {
	g := gatewayOf(0)
	body := longBody(responsesPath, slices.Concat([]string{firstQuestion}, rewrittenItems)...)
	_, list := parseAs(g, "", responsesPath, body)
	var used []itemForm
	for i, m := range g.checked.get(list.key) {
		require.GreaterOrEqual(t, m.form, firstRewrite, rewrittenItems[i])
		used = append(used, m.form)
	}
	slices.Sort(used)
	require.Len(t, slices.Compact(used), len(rewrites))
}

// TestFormHoldsOnlyAtItsIndex: this item is stored as it was sent only while it is the second.
func TestFormHoldsOnlyAtItsIndex(t *testing.T) {
	emptyReply, err := storeItem(nil, []byte(`{"role":"assistant","content":""}`), placeholderFor(1))
	require.NoError(t, err)
	g := gatewayOf(0)
	got, _ := parseAs(g, "", responsesPath, longBody(responsesPath, firstQuestion, string(emptyReply)))
	require.Equal(t, emptyReply, got.Items[1])
	got, _ = parseAs(g, "", responsesPath, longBody(responsesPath, `{"role":"system","content":""}`, firstQuestion, string(emptyReply)))
	require.True(t, bytes.Contains(got.Items[2], []byte(placeholderFor(2))), "%s", got.Items[2])
}

func TestCheckedCacheHasNoText(t *testing.T) {
	for path, messages := range spellings {
		g := gatewayOf(0)
		_, list := parseAs(g, "TEXT", path, longBody(path, messages...))
		require.Len(t, g.checked.get(list.key), len(messages)-1)
		require.False(t, memfind.Has(&g.checked, "TEXT"), path)
	}
}

func TestCheckedCacheIsBounded(t *testing.T) {
	for memory, limit := range map[int64]int{0: 8 << 20, 64 << 30: 8 << 20, quota.MinSize: 2 << 20} {
		cache := &gatewayOf(memory).checked
		rng := rand.New(rand.NewPCG(1, 1))
		messages := make([]checkedMessage, limit/16)
		const active = 0 // the key of a conversation that goes on among the others
		most := 0
		for range 1000 {
			cache.put(1+rng.Uint64N(500), messages[:1+rng.IntN(4000)])
			cache.put(active, messages[:100])
			cache.put(1+rng.Uint64N(500), messages[:1])
			require.Len(t, cache.get(active), 100)
			most = max(most, int(cache.lists.Size()))
		}
		cache.put(active, messages[:len(messages)/2+1])
		require.Len(t, cache.get(active), 100, "a list of over half the cache is not stored")
		held := 0
		for key := range uint64(501) {
			if list := cache.get(key); list != nil {
				held += checkedListBytes + 16*cap(list)
			}
		}
		require.EqualValues(t, held, cache.lists.Size())
		require.LessOrEqual(t, most, limit)
		require.Greater(t, most, limit*9/10)
	}
}

func TestMessagesBeyondTheLimitAreChecked(t *testing.T) {
	g := gatewayOf(quota.MinSize)
	messages := slices.Repeat([]string{"{}"}, maxCheckedMessages+10)
	got, list := parseAs(g, "", chatPath, longBody(chatPath, messages...))
	require.NoError(t, got.Err)
	require.Len(t, got.Messages, len(messages))
	require.Len(t, g.checked.get(list.key), maxCheckedMessages)

	messages[len(messages)-1] = "{,}"
	got, _ = parseAs(g, "", chatPath, longBody(chatPath, messages...))
	require.ErrorContains(t, got.Err, "not valid JSON")
}
