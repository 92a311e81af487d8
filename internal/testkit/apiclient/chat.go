package apiclient

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"
)

// Chat is a client for one context.
type Chat struct {
	*Client
	Base string // the context's path
}

// Chat returns a client for the context with this id, which need not exist.
func (c *Client) Chat(id string) *Chat {
	return &Chat{Client: c, Base: "/v1/contexts/" + id}
}

// NewChat creates the empty context "chat".
func (c *Client) NewChat() *Chat {
	chat := c.Chat("chat")
	c.Do("PUT", chat.Base, `{}`).Want(c.T, 201)
	return chat
}

// Post sends a body to a path below the context, and returns the response's body.
func (c *Chat) Post(path, body string, status int) string {
	c.T.Helper()
	return c.Do("POST", c.Base+path, body).Want(c.T, status)
}

// Save upserts the messages of ChatOf.
func (c *Chat) Save(ids ...string) string {
	c.T.Helper()
	return c.Post("/messages/upsert", `{"messages":`+ChatOf(ids...)+`}`, 200)
}

// Play runs steps that semicolons separate, such as "remove m1; save m1 m2".
func (c *Chat) Play(script string) {
	c.T.Helper()
	for step := range strings.SplitSeq(script, ";") {
		switch words := strings.Fields(step); words[0] {
		case "save":
			c.Save(words[1:]...)
		case "remove":
			c.Do("DELETE", c.Base+"/messages/"+words[1], "").Want(c.T, 200)
		case "purge":
			c.Post("/messages/"+words[1]+"/purge", "", 202)
		case "purge-seq":
			c.Post("/messages/purge?seq="+words[1], "", 202)
		case "rewrite":
			c.Post("/rewrite", `{"from":"`+words[1]+`","messages":`+ChatOf(words[2:]...)+`}`, 200)
		case "put":
			c.Do("PUT", c.Base+"/messages/"+words[1], `{"message":`+Message(words[1], "user", words[2])+`}`).Want(c.T, 200, 201)
		default:
			c.T.Fatalf("unknown step %q", step)
		}
	}
}

// Live returns the texts of the live view.
func (c *Chat) Live() []string {
	return Texts(c.T, c.Do("GET", c.Base+"/messages?view=live", "").Want(c.T, 200))
}

// Window returns the texts of the window.
func (c *Chat) Window() []string {
	return Texts(c.T, c.Do("GET", c.Base+"/context", "").Want(c.T, 200))
}

// Sees checks that both the live view and the window have these texts.
func (c *Chat) Sees(texts ...string) {
	c.T.Helper()
	require.Equal(c.T, texts, c.Live())
	require.Equal(c.T, texts, c.Window())
}

// ChatWith creates a context whose messages have these texts, and the ids m1, m2 and so on. It pins no
// message, so a cut or a summary takes the first one too.
func (c *Client) ChatWith(id, metadata string, texts ...string) *Chat {
	chat := c.Chat(id)
	c.Do("PUT", chat.Base, `{"policy":{"strategy":"budget","config":{"keep_first":0}},"metadata":`+metadata+`}`).Want(c.T, 201)
	for i, text := range texts {
		chat.Post("/messages", `{"message":`+Message(fmt.Sprint("m", i+1), [...]string{"user", "assistant"}[i%2], text)+`}`, 201)
	}
	return chat
}
