package httpd

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

var moveSeeds = flag.Uint64("move-seeds", 150, "chats of TestPurgesFollowMoves")

// sentMessage is a message as a client has sent it. Its copies in a movedChat are the same pointer.
type sentMessage struct {
	id, text       string
	isStep, erased bool
}

// movedChat is a chat with interleaved runs, and its model.
type movedChat struct {
	*chatRig
	log, live []*sentMessage
}

func (c *movedChat) send(method, path, body string) []byte {
	ctx := requestCtx(method, c.base+path, body, "Host: localhost")
	c.s.handle(ctx)
	require.Less(c.t, ctx.Response.StatusCode(), 300, "%s %s: %s", method, path, ctx.Response.Body())
	return ctx.Response.Body()
}

func (c *movedChat) seqOf(m *sentMessage) (newest uint64) {
	for i, other := range c.log {
		if other == m {
			newest = uint64(i + 1)
		}
	}
	return newest
}

func (m *sentMessage) body() string {
	if m.id == "" {
		return `{"message":` + textMessage(m.text) + `}`
	}
	return `{"message":` + msg(m.id, "user", m.text) + `}`
}

func (c *movedChat) add(m *sentMessage) {
	c.send("POST", "/messages?create=true", m.body())
	c.log, c.live = append(c.log, m), append(c.live, m)
}

func (c *movedChat) step(id string) {
	after := len(c.live) - 1
	for i, m := range c.live {
		if m.id == id {
			after = i
		}
	}
	step := &sentMessage{id: id, text: fmt.Sprint("step", len(c.log)), isStep: true}
	c.send("POST", "/steps", stepBody("after_seq", c.seqOf(c.live[after]), id, step.text))
	c.live = slices.Insert(c.live, after+1, step)
	c.log = append(c.log, c.live[after+1:]...)
}

// change edits or deletes the live message i, unless it is a step.
func (c *movedChat) change(i int, text string) {
	old := c.live[i]
	sharesID := slices.ContainsFunc(c.live, func(m *sentMessage) bool { return m != old && m.id == old.id })
	switch {
	case old.isStep:
	case old.id == "" || sharesID || old.text == text:
		c.remove(old)
		c.live = slices.Delete(c.live, i, i+1)
	default:
		c.live[i] = &sentMessage{id: old.id, text: text}
		c.send("PUT", "/messages/"+old.id, c.live[i].body())
		c.log = append(c.log, c.live[i])
	}
}

// remove deletes a message by one of the seqs that it has had. None of them finds a message afterwards.
func (c *movedChat) remove(m *sentMessage) {
	var paths []string
	for i, other := range c.log {
		if other == m {
			paths = append(paths, fmt.Sprint("/messages?seq=", i+1))
		}
	}
	c.send("DELETE", paths[len(c.log)%len(paths)], "")
	for _, path := range paths {
		c.refused(404, "message_not_found", "DELETE", c.base+path, "")
	}
}

// purge purges a message by a seq or by its id, and compares the log and the live view with the model.
func (c *movedChat) purge(seq int, byID bool) {
	named := c.log[seq-1]
	path := fmt.Sprint("/messages/purge?seq=", seq)
	if byID && named.id != "" && !named.erased {
		path = "/messages/" + named.id + "/purge"
	}
	c.send("POST", path, "")
	hasID := named.id != "" && !named.erased
	named.erased = true
	for i, m := range c.log {
		isReplaced := i < seq && !slices.Contains(c.live, m)
		if hasID && m.id == named.id && (byID || isReplaced || m.isStep) {
			m.erased = true
		}
	}
	c.live = slices.DeleteFunc(c.live, func(m *sentMessage) bool { return m.erased })
	for query, messages := range map[string][]*sentMessage{"": c.log, "&view=live&steps=true": c.live} {
		var want []string
		for _, m := range messages {
			want = append(want, m.text)
			if m.erased {
				want[len(want)-1] = ""
			}
		}
		require.Equal(c.t, want, joinedTexts(jsonscan.ParseFields(c.send("GET", "/messages?limit=9999"+query, ""))), c.base+path)
	}
}

// importCopy continues with an imported copy, which does not remember its edits.
func (c *movedChat) importCopy() {
	log := jsonscan.Lookup(c.send("GET", "/messages?limit=9999", ""), "messages")
	edits := jsonscan.Lookup(c.send("GET", "?edits=true", ""), "edits")
	c.base += "-imported"
	c.send("PUT", "", `{}`)
	c.send("POST", "/messages?import=true", `{"messages":`+string(log)+`}`)
	if edits != nil {
		c.send("POST", "/rewrite", `{"edits":`+string(edits)+`}`)
	}
}

// A purge by any seq erases all copies of that version, and spares later edits and messages that only
// have the same id or text.
func TestPurgesFollowMoves(t *testing.T) {
	g := newRig(t)
	now, tick := time.Now(), time.Duration(0)
	g.store.now = func() time.Time {
		now = now.Add(tick)
		return now
	}
	seeds := *moveSeeds
	if testing.Short() {
		seeds = 8
	}
	for seed := range seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		imported := seed%2 == 1
		tick = time.Duration(seed%4) * time.Millisecond // also all writes within a millisecond
		c := &movedChat{chatRig: &chatRig{g, fmt.Sprint("/v1/contexts/seed", seed)}}
		for range 20 {
			text := fmt.Sprint("text", random.IntN(2))
			if imported { // its log cannot say which of two equal messages was deleted
				text = fmt.Sprint("text", len(c.log))
			}
			switch n := random.IntN(10); {
			case n < 3 || len(c.live) == 0:
				c.add(&sentMessage{id: []string{"", "", "q", "r"}[random.IntN(4)], text: text})
			case n < 7:
				c.step([]string{"a", "b"}[random.IntN(2)])
			case n < 9:
				c.change(random.IntN(len(c.live)), text)
			default:
				c.purge(1+random.IntN(len(c.log)), false)
			}
		}
		if imported {
			c.importCopy()
		}
		for _, i := range random.Perm(len(c.log)) {
			c.purge(i+1, random.IntN(5) == 0)
		}
	}
}

// An imported log does not say which of two equal messages a step has moved.
func TestDeleteSparesATwin(t *testing.T) {
	c := &movedChat{chatRig: &chatRig{newRig(t), "/v1/contexts/c"}}
	c.add(&sentMessage{text: "q"})
	c.step("a")
	c.add(&sentMessage{text: "twin"})
	c.add(&sentMessage{text: "twin"})
	c.change(2, "")
	c.step("a")
	c.importCopy()
	c.refused(404, "message_not_found", "DELETE", c.base+"/messages?seq=3", "")
}

func TestPurgeOfMovedMessageWithGeneratedID(t *testing.T) {
	g := newRig(t)
	for i, edited := range []bool{false, true} {
		c := &chatRig{g, fmt.Sprint("/v1/contexts/c", i)}
		last := c.addSteps(c.addQuestion("q"), "a", "A")
		c.ok(201, "POST", c.base+"/messages", `{"message":`+textMessage("secret")+`}`)
		last = c.addSteps(last, "a", "B")
		if edited {
			c.ok(200, "PUT", c.base+"/messages/msg_5", `{"message":`+textMessage("another secret")+`}`)
		}
		c.addSteps(last, "a", "C")
		c.ok(202, "POST", c.base+"/messages/msg_5/purge", "")
		require.NotContains(t, c.ok(200, "GET", c.base+"/messages", ""), "secret")
	}
}

func TestMCPReadsTheStepOfAHit(t *testing.T) {
	c := &chatRig{newMCPRig(t), "/v1/contexts/c"}
	filler := strings.Repeat("page ", 2500)
	c.addSteps(c.addQuestion("q"), "a", filler+"apple", filler+"banana", filler+"cherry")
	for _, word := range []string{"apple", "banana", "cherry"} {
		hit := c.useTool("search", `{"context_id":"c","query":%q}`, word).Hits[0]
		read := c.useTool("read", `{"context_id":"c","seq":%d,"offset":%d}`, hit.Seq, hit.Offset)
		require.Contains(t, read.Messages[0].Text, word)
	}
}

// entryLimit is a store that rejects large commands, as a log does. It loses the command lostAt.
type entryLimit struct {
	*memoryStore
	commands, lostAt int
}

func (s *entryLimit) Do(group uint32, r *shard.Request) {
	s.commands++
	switch {
	case len(r.Cmd) > 70<<10:
		r.Result = state.Result{Code: state.CodeTooLarge}
	case s.commands == s.lostAt:
		r.Result = state.Result{Code: state.CodeUnavailable}
	default:
		s.memoryStore.Do(group, r)
	}
}

func TestLargestStepMovesLargestMessage(t *testing.T) {
	store := &entryLimit{memoryStore: newMemoryStore()}
	g := newRig(t, func(c *Config) { c.Store = store })
	photo, step := strings.Repeat("p", 63<<10), strings.Repeat("B", 63<<10)
	for i, lost := range []int{0, 2, 3} { // none, the move, the step
		c := &chatRig{g, fmt.Sprint("/v1/contexts/c", i)}
		body := stepBody("after_seq", c.addSteps(c.addQuestion("q"), "a", "A"), "a", step)
		c.ok(201, "POST", c.base+"/messages", `{"message":`+textMessage(photo)+`}`)
		if lost > 0 {
			store.lostAt = store.commands + lost
			c.ok(503, "POST", c.base+"/steps", body, "Idempotency-Key: k")
			require.Equal(t, "q A "+photo, c.liveTexts())
		} else {
			body = `{"if_version":3,` + body[1:]
		}
		for range 2 { // the second is a retry
			require.Contains(t, c.ok(200, "POST", c.base+"/steps", body, "Idempotency-Key: k"), `"seq":6`)
		}
		last := c.addSteps(6, "a", "C")
		require.Equal(t, []string{"q", "A", step, "C", photo}, joinedTexts(c.getFields("/messages?view=live&steps=true")))

		c.ok(201, "POST", c.base+"/messages", `{"message":`+textMessage(step)+`}`)
		rejection := c.refused(413, "payload_too_large", "POST", c.base+"/steps", stepBody("after_seq", last, "a", "D"))
		require.Contains(t, rejection.message(), "continue in a new reply")
		c.ok(202, "POST", c.base+"/messages/purge?seq=3", "")
		require.NotContains(t, c.ok(200, "GET", c.base+"/messages", ""), photo)
	}
}
