package sizes

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
)

// thresholds are the sizes of a stored message at which a way changes how it carries it.
var thresholds = []int{
	ring.LargeMessage, // it is stored beside its page
	48 << 10,          // a step of a restore
	64 << 10,          // a body or a response takes request memory
	512 << 10,         // a step of a context's fields
	1 << 20,           // a batch of an import
	4 << 20,           // a pack of a backup, and a read of old messages
}

// The limits of docs/limits.md.
const (
	// gatewayLimit is that of a message which the gateway stores, without the envelope of its command.
	gatewayLimit  = 17<<20 - 32<<10
	metadataLimit = 1 << 20
	idLimit       = 255
	appendLimit   = 1000
)

// budget is that of each chat. A file counts a twentieth of it.
const budget = 2000

// shapes are the roles of a large message in a chat. Each calls write where a question with a file belongs.
var shapes = []struct {
	name  string
	build func(c *chat, write func())
}{
	{"newest", func(c *chat, write func()) {
		c.talk(2)
		write()
	}},
	{"pinned", func(c *chat, write func()) {
		write()
		c.talk(30)
	}},
	{"cut", func(c *chat, write func()) {
		c.talk(1)
		write()
		c.talk(30)
	}},
	// Both questions stay before the cut, so the context has copies of them.
	{"pinned-and-running", func(c *chat, write func()) {
		write()
		c.talk(1)
		write()
		c.work(30)
	}},
	{"summarized", func(c *chat, write func()) {
		write()
		c.talk(4)
		c.post("/summaries", `{"through_seq":5,"messages":[`+c.file(ring.LargeMessage+1)+`]}`)
	}},
	{"deleted", func(c *chat, write func()) {
		write()
		c.talk(2)
		c.node.ok("DELETE", c.path()+"/messages?seq=1", "")
	}},
}

// generator writes the chats of one node.
type generator struct {
	node      *node
	bodyLimit int
	random    *rand.ChaCha8
	ids       []string
}

// chat is one of them.
type chat struct {
	*generator
	id string
}

// generate writes the chats, and returns their ids. Unless all is set, it leaves out most.
func generate(n *node, bodyLimit int, seed uint64, all bool) []string {
	g := &generator{node: n, bodyLimit: bodyLimit, random: rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)})}
	rng := rand.New(g.random)
	overhead := g.storedOverhead()
	for _, threshold := range thresholds {
		sizes := []int{threshold - 1, threshold, threshold + 1}
		if !all {
			sizes = []int{testnode.OneOf(rng, sizes...)}
		}
		for _, size := range sizes {
			shape := testnode.OneOf(rng, shapes...)
			c := g.begin(fmt.Sprint(shape.name, "-", size))
			shape.build(c, func() { c.post("/messages", `{"message":`+c.file(size-overhead)+`}`) })
		}
	}
	for _, shape := range shapes {
		if all {
			c := g.begin(shape.name + "-largest-append")
			shape.build(c, c.appendLargest)
		}
		if all || shape.name == "pinned" {
			c := g.begin(shape.name + "-largest-turn")
			shape.build(c, c.askLargest)
		}
	}
	g.writeLargestContext()
	return g.ids
}

// storedOverhead returns how many bytes the server adds to a message with a seq of one digit.
func (g *generator) storedOverhead() int {
	const size = 1000
	c := g.begin("probe")
	c.post("/messages", `{"message":`+c.file(size)+`}`)
	return len(jsonscan.List(g.node.ok("GET", c.path()+"/messages", "").Get("messages"))[0]) - size
}

// writeLargestContext writes a chat with the longest id, the most metadata, and the most messages in one append.
func (g *generator) writeLargestContext() {
	c := g.begin(strings.Repeat("i", idLimit))
	value := g.noise(metadataLimit - len(`{"notes":""}`))
	g.node.ok("PATCH", c.path()+"/metadata", `{"metadata":{"notes":"`+value+`"}}`)
	c.talk(appendLimit / 2)
}

func (g *generator) begin(id string) *chat {
	c := &chat{generator: g, id: id}
	g.ids = append(g.ids, id)
	g.node.ok("PUT", c.path(), fmt.Sprintf(`{"token_budget":%d}`, budget))
	return c
}

// noise returns so many characters of base64, which hardly compress.
func (g *generator) noise(size int) string {
	data := make([]byte, size/4*3+3)
	_, _ = g.random.Read(data) // it cannot fail
	return base64.StdEncoding.EncodeToString(data)[:size]
}

// fill returns a text of exactly size bytes. The layout has a %s for a few letters, and one for the data of a file.
func (g *generator) fill(layout string, size int) string {
	room := size - len(fmt.Sprintf(layout, "", ""))
	return fmt.Sprintf(layout, strings.Repeat("?", room%4), g.noise(room-room%4))
}

const photoParts = `"content":[{"type":"text","text":"What is this%s"},{"type":"image_url","image_url":{"url":"data:image/png;base64,%s"}}]`

// file returns a question of exactly size bytes.
func (g *generator) file(size int) string {
	return g.fill(fmt.Sprintf(`{"role":"user","token_count":%d,`, budget/20)+photoParts+`}`, size)
}

func (c *chat) path() string { return testnode.ContextPath(c.id) }

func (c *chat) post(below, body string) { c.node.ok("POST", c.path()+below, body) }

// appendLargest appends the largest question that the node accepts.
func (c *chat) appendLargest() {
	body := `{"message":` + c.file(c.bodyLimit-len(`{"message":}`)) + `}`
	result := c.node.Do("POST", c.path()+"/messages", body+" ")
	// The node may close the connection before the client has sent all of it.
	require.True(c.node.T, result.Status == http.StatusRequestEntityTooLarge || result.Err != nil, "one more byte gets %d", result.Status)
	c.post("/messages", body)
}

// askLargest takes a turn through the gateway, with about the largest question that it stores.
func (c *chat) askLargest() {
	const addedByGateway = 512
	question := c.fill(`{"role":"user",`+photoParts+`}`, gatewayLimit-addedByGateway)
	before := c.lastSeq()
	c.node.ok("POST", testnode.Chat, `{"model":"gpt-4o","messages":[`+question+`]}`, "X-Fastpaca-Context", c.id, "X-Fastpaca-History", "append")
	page := c.node.ok("GET", fmt.Sprintf("%s/messages?from_seq=%d&limit=1", c.path(), before+1), "")
	require.Greater(c.node.T, len(page.Get("messages")), len(question), "the file is stored")
}

func (c *chat) lastSeq() int {
	return int(c.node.OK("GET", c.path(), nil).Body()["last_seq"].(float64))
}

// talk appends so many exchanges, of which ten fill the budget.
func (c *chat) talk(exchanges int) {
	var messages []string
	for i := range exchanges {
		messages = append(messages,
			fmt.Sprintf(`{"role":"assistant","content":"Reply %d","token_count":%d}`, i, budget/20),
			fmt.Sprintf(`{"role":"user","content":"Question %d","token_count":%d}`, i, budget/20))
	}
	c.post("/messages", `{"messages":[`+strings.Join(messages, ",")+`]}`)
}

// work appends so many tool steps, of which ten fill the budget.
func (c *chat) work(steps int) {
	for i := range steps {
		call := fmt.Sprintf(`{"role":"assistant","tool_calls":[{"id":"t%d","type":"function","function":{"name":"f","arguments":"{}"}}]}`, i)
		result := fmt.Sprintf(`{"role":"tool","tool_call_id":"t%d","content":"Done.","token_count":%d}`, i, budget/10)
		c.post("/messages", `{"messages":[`+call+","+result+`]}`)
	}
}
