package kinds

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/kinds"
)

type doc = testnode.Doc

var paths = map[kinds.Protocol]string{kinds.Chat: testnode.Chat, kinds.Responses: testnode.Responses, kinds.Messages: testnode.Messages}

// site is a server and its provider, which serve one chat at a time.
type site struct {
	url, providerURL string
	budget           int // the server's default
	pid              int // of the server; 0 if it runs in this process
	current          atomic.Pointer[chat]
	// pause lets time pass for the server. It is nil if that has the real clock.
	pause func(time.Duration)
}

func newSite(t *testing.T, rig *testnode.Rig, providerURL string) *site {
	s := &site{url: rig.URL, providerURL: providerURL}
	s.budget = int(rig.OK("PUT", testnode.ContextPath("defaults"), doc{}).Body()["token_budget"].(float64))
	rig.Lenient = true // kinds.Judge reports what is invalid, in its row
	rig.Default = func(r *testnode.Reply) { s.current.Load().serve(r) }
	return s
}

func (s *site) store(t *testing.T) *testnode.Rig {
	return &testnode.Rig{T: t, URL: s.url, Key: testnode.AdminKey}
}

func (s *site) provider(t *testing.T) *testnode.Rig {
	return &testnode.Rig{T: t, URL: s.providerURL, Key: testnode.UpstreamKey}
}

// serve judges a request, and sends the model's next message. It accepts a request with faults, so
// that the row shows all of them.
func (c *chat) serve(r *testnode.Reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	request, err := kinds.ParseRequest(protocolAt(r.URL.Path), r.Raw)
	if err != nil {
		http.Error(r.W, err.Error(), http.StatusBadRequest)
		c.t.Errorf("the provider cannot read a request: %v", err)
		return
	}
	if len(c.due) == 0 || request.Model != c.model {
		http.Error(r.W, "unexpected call", http.StatusBadRequest)
		c.t.Errorf("%s has got a call that the chat does not need", request.Model)
		return
	}
	c.row.calls++
	for _, f := range kinds.Judge(request, c.history, c.site.budget) {
		c.fault(f.Rule, f.Detail)
	}
	c.measure(request.Tokens())
	c.charge(r.Raw)

	r.Usage = c.size
	said := c.due[0]
	if said.Role == kinds.Reply {
		c.advance(1)
		r.Send(testnode.Message{Role: "assistant", Text: said.Text}, nil)
		return
	}
	c.advance(2) // the next request has the result too
	call := testnode.ToolCall{ID: said.CallID, Name: kinds.Tool, Arguments: said.Text}
	r.Send(testnode.Message{Role: "assistant", Calls: []testnode.ToolCall{call}}, func(_ string, object doc) {
		if object["content"] == "" {
			object["content"] = nil // as OpenAI sends it beside a call
		}
	})
}

func protocolAt(path string) kinds.Protocol {
	for protocol := range paths {
		if paths[protocol] == path {
			return protocol
		}
	}
	return ""
}

func (c *chat) advance(messages int) {
	c.note(c.due[:messages]...)
	c.due = c.due[messages:]
}

func (c *chat) measure(tokens int) {
	c.size = tokens
	leg := len(c.row.fullest) - 1
	c.row.fullest[leg] = max(c.row.fullest[leg], tokens)
	if c.written > c.site.budget && (c.row.emptiest == 0 || tokens < c.row.emptiest) {
		c.row.emptiest = tokens
	}
}

// charge bills a request once startBill has run. A request after a bulk load is not typical: it has more
// new messages than a cache looks back.
func (c *chat) charge(body []byte) {
	if c.cache == nil {
		return
	}
	bill, err := c.cache.Bill(body)
	if err != nil {
		c.fault(kinds.IsValid, err.Error())
		return
	}
	if c.warm {
		c.row.bill.Input += bill.Input
		c.row.bill.Billed += bill.Billed
	}
	c.warm = true
}
