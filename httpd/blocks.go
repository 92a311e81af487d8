package httpd

import (
	"bytes"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// With blocks=true, a response also has its messages as people read them. The node that accepted
// the connection derives them from the finished response. So they hold nothing that the caller's
// scope has filtered out, and a leader of any version can serve the read.

// blocksGrowth and blocksSlack bound the blocks of a message to about blocksGrowth times its size,
// plus blocksSlack bytes. Otherwise tiny parts, as in "images":["",""], would multiply a response.
const (
	blocksGrowth = 3
	blocksSlack  = 1 << 10
)

// readableBlock is a part of an element of "blocks".
type readableBlock struct {
	Kind   string `json:"kind"`
	ID     string `json:"id,omitempty"`
	Name   string `json:"name,omitempty"`
	Text   string `json:"text,omitempty"`
	URL    string `json:"url,omitempty"`
	Failed bool   `json:"failed,omitempty"`
}

var blockKinds = map[message.Kind]string{
	message.KindText: "text", message.KindCall: "call", message.KindResult: "result",
	message.KindReasoning: "reasoning", message.KindMedia: "file", message.KindOther: "other",
}

// sizeWithBlocks returns the usual size of a response once it has its blocks, which escape JSON again.
func sizeWithBlocks(size int) int { return 2*size + size/8 }

// addBlocks adds "blocks" to a successful response that has "messages" or one "message". Its room
// includes them.
func addBlocks(ctx *fasthttp.RequestCtx) {
	body := ctx.Response.Body()
	messages := jsonscan.List(jsonscan.Lookup(body, "messages"))
	if one := jsonscan.Lookup(body, "message"); one != nil {
		messages = append(messages, one)
	}
	m := message.Message{Valid: true}
	// The body grows in place if it can, so fasthttp must not return it to its pool.
	ctx.Response.SwapBody(nil)
	out := slices.Grow(body[:bytes.LastIndexByte(body, '}')], len(body))
	out = append(out, `,"blocks":[`...)
	for i, stored := range messages {
		if i > 0 {
			out = append(out, ',')
		}
		out = appendBlocks(out, &m, stored)
	}
	ctx.Response.SetBodyRaw(append(out, "]}"...))
}

// appendBlocks appends the element of "blocks" for a message. m is scratch.
func appendBlocks(dst []byte, m *message.Message, stored []byte) []byte {
	_ = m.Read(stored) // the server has stored or rendered it, so it is an object
	dst = append(append(dst, `{"role":`...), jsonscan.Marshal(m.Speaker())...)
	dst = append(dst, `,"parts":[`...)
	began := len(dst)
	left := blocksGrowth*len(stored) + blocksSlack
	for b := range m.Blocks(message.ForReading) {
		if left < 0 {
			return append(dst, `],"truncated":true}`...)
		}
		if len(dst) > began {
			dst = append(dst, ',')
		}
		block := readableBlock{Kind: blockKinds[b.Kind], ID: b.ID, Name: b.Name, Text: string(b.Text), URL: b.URL(), Failed: b.Failed}
		dst = append(dst, jsonscan.Marshal(block)...)
		left -= len(`{"kind":"other","text":""},`) + len(block.ID) + len(block.Name) + len(block.Text) + len(block.URL)
	}
	return append(dst, "]}"...)
}
