package unusual

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Request is one call of the HTTP API. Body is JSON, or empty.
type Request struct{ Method, Path, Body string }

// String returns the request on one line.
func (r Request) String() string { return strings.TrimSpace(r.Method + " " + r.Path + " " + r.Body) }

// Send carries out a request and returns the response.
type Send func(Request) (status int, body []byte)

// operation sends the requests of one step to a context.
type operation func(g *Generator, c target)

// target is a context on a server.
type target struct {
	id   string
	send Send
}

func (c target) do(method, below, body string, args ...any) (status int, response []byte) {
	return c.send(Request{Method: method, Path: "/v1/contexts/" + c.id + below, Body: fmt.Sprintf(body, args...)})
}

// description is what operations need to know of a context.
type description struct {
	LastSeq int `json:"last_seq"`
	Version int `json:"version"`
}

// describe returns the zero description if the context does not exist.
func (c target) describe() (d description) {
	_, body := c.do("GET", "", "")
	_ = json.Unmarshal(body, &d) // an error response has none of the fields
	return d
}

// contextsMax bounds the contexts of a sequence, so that each gets enough operations.
const contextsMax = 3

// Step performs the next operation, and returns the id of the context that it has addressed. The
// server may reject it, for example if it names a message that is gone.
func (g *Generator) Step(send Send) (id string) {
	c := target{id: g.contexts[len(g.contexts)-1], send: send}
	if g.oneIn(5) {
		c.id = pick(g, g.contexts...)
	}
	if g.messages == 0 || g.src.IntN(5) < 2 {
		appendMessages(g, c)
	} else if g.version == 0 {
		pick(g, appendMessages, configure, compact)(g, c)
	} else {
		pick(g, g.operations...)(g, c)
	}
	return c.id
}

// operations returns all operations. Those that are listed twice are chosen more often.
func operations() []operation {
	return []operation{
		appendMessages, configure, configure, reportUsage, putMessage, putMessage, upsert, deleteMessage, rewrite, rewrite,
		compact, compact, summarize, summarize, claimAndSummarize, purgeMessage, purgeSummary, removeContext, fork, importCopy,
	}
}

func appendMessages(g *Generator, c target) {
	n := pick(g, 1, 1, 1, 1, 2, 3, 6)
	if g.oneIn(100) {
		n = 80 // beyond the 64 messages within which the selector pairs late results
	}
	settings := "{}"
	if !g.oneIn(6) {
		settings = g.settingsJSON()
	}
	messages := g.list(n, g.newID)
	if g.version > 0 {
		c.do("POST", "/messages?create=true", `{"messages":%s,"context":%s}`, messages, settings)
		return
	}
	if c.describe().Version == 0 {
		c.do("PUT", "", "%s", settings)
	}
	c.do("POST", "/messages", `{"messages":%s}`, messages)
}

func configure(g *Generator, c target) { c.do("PUT", "", "%s", g.settingsJSON()) }

func reportUsage(g *Generator, c target) {
	used, input := g.Usage()
	c.do("POST", "/usage", `{"used_tokens":%d,"input_tokens":%d}`, used, input)
}

func putMessage(g *Generator, c target) {
	c.do("PUT", "/messages/"+g.oldID(), `{"message":%s}`, g.message(""))
}

// upsert saves a run of old ids, which may reach beyond the newest one.
func upsert(g *Generator, c target) {
	next := g.upTo(g.messages) - 1
	id := func() string {
		next++
		g.messages = max(g.messages, next)
		return fmt.Sprintf("m%d", next)
	}
	c.do("POST", "/messages/upsert", `{"messages":%s}`, g.list(1+g.src.IntN(4), id))
}

func deleteMessage(g *Generator, c target) {
	if g.oneIn(2) {
		c.do("DELETE", "/messages/"+g.oldID(), "")
		return
	}
	c.do("DELETE", fmt.Sprintf("/messages?seq=%d", g.upTo(c.describe().LastSeq)), "")
}

func rewrite(g *Generator, c target) {
	messages := g.list(g.src.IntN(3), g.newID)
	if g.oneIn(2) {
		c.do("POST", "/rewrite", `{"from":%q,"messages":%s}`, g.oldID(), messages)
		return
	}
	c.do("POST", "/rewrite", `{"from_seq":%d,"messages":%s}`, g.upTo(c.describe().LastSeq), messages)
}

// compact often keeps copies of older messages, which later edits have to reach.
func compact(g *Generator, c target) {
	c.do("POST", "/compact", `{"replacement":%s}`, g.list(g.src.IntN(4), pick(g, g.oldID, g.newID)))
}

// summary returns the messages of a summary. One that is marked as generated is withdrawn when a
// message that it covers changes.
func (g *Generator) summary() string {
	if g.oneIn(3) {
		return `[{"role":"user","content":"Summary.","metadata":{"fastpaca_generated":true}}]`
	}
	return g.list(1+g.src.IntN(2), pick(g, g.oldID, g.newID))
}

func summarize(g *Generator, c target) {
	d := c.describe()
	precondition := ""
	if g.oneIn(2) {
		precondition = fmt.Sprintf(`,"if_version":%d`, d.Version)
	}
	c.do("POST", "/summaries", `{"through_seq":%d,"messages":%s%s}`, g.upTo(d.LastSeq), g.summary(), precondition)
}

func claimAndSummarize(g *Generator, c target) {
	query := pick(g, "", "", "?budget_tokens=1", "?budget_tokens=40&format=openai", "?format=anthropic")
	status, body := c.do("POST", "/summaries/claim"+query, `{"ttl_ms":86400000}`)
	var claim struct {
		ID      string `json:"claim_id"`
		Through int    `json:"through_seq"`
	}
	if status >= 300 || json.Unmarshal(body, &claim) != nil {
		return
	}
	if g.oneIn(2) { // the conversation goes on while the worker writes
		pick(g, appendMessages, putMessage, rewrite)(g, c)
	}
	c.do("POST", "/summaries", `{"through_seq":%d,"messages":%s,"claim_id":%q}`, claim.Through, g.summary(), claim.ID)
}

func purgeMessage(g *Generator, c target) {
	if g.oneIn(2) {
		c.do("POST", "/messages/"+g.oldID()+"/purge", "")
		return
	}
	c.do("POST", fmt.Sprintf("/messages/purge?seq=%d", g.upTo(c.describe().LastSeq)), "")
}

func purgeSummary(_ *Generator, c target) { c.do("POST", "/summaries/purge", "") }

// removeContext purges the context, or edits it while it is soft-deleted.
func removeContext(g *Generator, c target) {
	if g.oneIn(4) {
		c.do("POST", "/purge", "")
		return
	}
	c.do("DELETE", "", "")
	pick(g, purgeMessage, purgeSummary, putMessage)(g, c)
	c.do("POST", "/restore", "")
}

// nextContext returns the id for a fork or a copy. ok is false if there are enough contexts.
func (g *Generator) nextContext() (id string, ok bool) {
	if g.stays || len(g.contexts) == contextsMax || !g.oneIn(3) {
		return "", false
	}
	id = fmt.Sprintf("%s-%d", g.contexts[0], len(g.contexts))
	g.contexts = append(g.contexts, id)
	return id, true
}

func fork(g *Generator, c target) {
	id, ok := g.nextContext()
	switch {
	case !ok:
		appendMessages(g, c)
	case g.oneIn(2):
		c.do("POST", "/fork", `{"id":%q,"through_seq":%d}`, id, g.upTo(c.describe().LastSeq))
	default:
		c.do("POST", "/fork", `{"id":%q}`, id)
	}
}

// importCopy exports the context and imports it under a new id, as docs/import-export.md describes.
// The copy may get other settings.
func importCopy(g *Generator, c target) {
	status, state := c.do("GET", "?state=true&edits=true&stale_thinking=true", "")
	var exported struct {
		TokenBudget json.RawMessage `json:"token_budget"`
		Policy      json.RawMessage `json:"policy"`
		Edits       json.RawMessage `json:"edits"`
	}
	if status != 200 || json.Unmarshal(state, &exported) != nil {
		return
	}
	_, page := c.do("GET", "/messages?limit=1000", "")
	var log struct{ Messages json.RawMessage }
	if json.Unmarshal(page, &log) != nil || len(log.Messages) <= len("[]") {
		return
	}
	id, ok := g.nextContext()
	if !ok {
		appendMessages(g, c)
		return
	}
	to := target{id: id, send: c.send}
	if g.oneIn(3) {
		configure(g, to)
	} else {
		to.do("PUT", "", `{"token_budget":%s,"policy":%s}`, exported.TokenBudget, exported.Policy)
	}
	to.do("POST", "/messages?import=true", `{"messages":%s}`, log.Messages)
	if exported.Edits != nil {
		to.do("POST", "/rewrite", `{"edits":%s}`, exported.Edits)
	}
	to.do("POST", "/import", `{"context":%s}`, state)
}
