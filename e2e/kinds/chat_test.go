package kinds

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/models"
	"github.com/fastpaca/context-store/internal/testkit/kinds"
	"github.com/fastpaca/context-store/internal/testkit/promptcache"
)

// The sizes at which the user takes a turn, in percent of the budget. All between them is loaded in bulk.
const (
	// nearlyPercent is the first try for a full window.
	nearlyPercent = 97
	// enoughPercent is the next try, if the server has cut before that.
	enoughPercent = kinds.FullPercent + 1
	// excessPercent overflows, unless the server cuts.
	excessPercent = kinds.MostPercent + 1
	// stridePercent is the distance between the turns in a window that has overflowed.
	stridePercent = 20
)

// pacingTurns show the server how slow a user is. They must outweigh the bulk loads, which look like quick calls.
const pacingTurns = 12

// mostBilled is the highest price of a request, as a share of that without a cache.
const mostBilled = 1.02

// mostPerWrite is the server's limit on the messages of an append.
const mostPerWrite = 1000

// chat is one run of a kind through a way.
type chat struct {
	t    *testing.T
	site *site
	way  way
	app  application
	kind kinds.Kind
	id   string
	next func() (kinds.Exchange, bool)

	// mu guards the rest during a turn, in which the provider's goroutine uses it.
	mu      sync.Mutex
	row     *row
	model   kinds.Model
	history []kinds.Message
	due     []kinds.Message // the calls, results and reply of the running exchange that are still to come
	size    int             // of the last request and all messages since, in tokens of model
	written int             // the tokens of history
	cache   *promptcache.Cache
	warm    bool // cache has the previous request
}

func newChat(t *testing.T, s *site, w way, app application, kind kinds.Kind) *chat {
	next, stop := iter.Pull(kind.Exchanges(*seed, s.budget))
	t.Cleanup(stop)
	return &chat{
		t: t, site: s, way: w, app: app, kind: kind, next: next, model: w.model,
		id:  strings.ReplaceAll(w.name+" "+kind.Name, " ", "-"),
		row: &row{way: w.name, kind: kind.Name, budget: s.budget, fullest: []int{0}, faults: map[kinds.Rule]string{}},
	}
}

// play holds the whole chat.
func (c *chat) play() *row {
	c.site.current.Store(c)
	if len(c.kind.Legs) == 0 {
		c.startBill()
	}
	c.take(c.exchange())
	for i, leg := range c.kind.Legs {
		if i > 0 {
			c.changeProvider(leg)
		}
		c.playLeg(leg, i == len(c.kind.Legs)-1)
	}
	if c.site.pause != nil && c.kind.Pause > models.ClaudeLifetime {
		for range pacingTurns {
			c.take(c.exchange())
		}
		c.row.bill = promptcache.Bill{}
	}
	if len(c.kind.Legs) > 0 {
		c.take(c.exchange()) // for the bill, it follows the previous turn without a bulk load
	}

	require.Greater(c.t, c.written, c.site.budget*5/4, "the chat is well past the budget")
	for _, tokens := range c.row.fullest {
		if tokens < c.tokens(kinds.FullPercent) {
			c.fault(kinds.IsFull, fmt.Sprintf("the fullest request to a provider has %d tokens", tokens))
		}
	}
	if bill := c.row.bill; bill.Billed > mostBilled*float64(bill.Input) {
		c.fault(kinds.CachePays, fmt.Sprintf("%d tokens were billed as %.0f", bill.Input, bill.Billed))
	}
	c.row.messages = len(c.history)
	return c.row
}

// changeProvider fills the window for the previous model, and takes the first turn of a later leg.
func (c *chat) changeProvider(leg kinds.Leg) {
	x := c.loadUntil(c.tokens(nearlyPercent))
	c.model = c.way.model
	if leg.Fallback {
		c.model = c.model.Other()
	}
	c.row.fullest = append(c.row.fullest, 0)
	c.take(x)
}

// playLeg alternates between bulk loads and turns.
func (c *chat) playLeg(leg kinds.Leg, isLast bool) {
	end := c.written + c.tokens(leg.Percent)
	for turns := 0; ; turns++ {
		x := c.loadUntil(c.nextTarget(turns))
		// A leg has at least both tries for a full window, or one and the test for an overflow.
		isDone := c.written >= end && turns > 0
		if isDone && isLast {
			c.startBill()
		}
		c.take(x)
		if isDone {
			return
		}
	}
}

// nextTarget returns the size that a leg's next request would have without a cut.
func (c *chat) nextTarget(turns int) int {
	switch {
	case c.size > c.tokens(kinds.MostPercent):
		return c.size + c.tokens(stridePercent)
	case c.row.fullest[len(c.row.fullest)-1] >= c.tokens(kinds.FullPercent):
		return c.tokens(excessPercent)
	case turns == 0:
		return c.tokens(nearlyPercent)
	}
	return c.tokens(enoughPercent)
}

// loadUntil loads exchanges in bulk, and returns the one whose question reaches a size.
func (c *chat) loadUntil(size int) kinds.Exchange {
	var bulk []kinds.Message
	x := c.exchange()
	for c.size+c.model.Tokens(x.Before...)+c.model.Tokens(x.Question) < size {
		bulk = append(bulk, x.Messages()...)
		c.note(x.Messages()...)
		x = c.exchange()
	}
	c.load(bulk)
	return x
}

// take has the application run an exchange.
func (c *chat) take(x kinds.Exchange) {
	if c.site.pause != nil {
		c.site.pause(c.kind.Pause)
	}
	c.load(x.Before)
	c.mu.Lock()
	c.note(x.Before...)
	c.note(x.Question)
	c.due = x.Messages()[len(x.Before)+1:]
	c.mu.Unlock()

	u := turn{Chat: c.id, Model: c.model, Kind: c.kind, Question: x.Question, Steps: x.Steps}
	c.measureCost(func() { c.app(c.t, u) })

	c.mu.Lock()
	defer c.mu.Unlock()
	require.Zero(c.t, len(c.due), "the application has ended its run early")
	if c.kind.Look {
		c.look()
	}
}

// look reads the window for the other provider, without a write. That must fit too.
func (c *chat) look() {
	model := c.model.Other()
	protocol := c.way.protocolOf(model)
	window := c.site.store(c.t).OK("GET", c.path()+"/context?format="+string(protocol), nil).Body()
	body := request(protocol, turn{Model: model}, window["messages"])
	read, err := kinds.ParseRequest(protocol, []byte(testnode.JSON(body)))
	require.NoError(c.t, err)
	if err := read.CheckSize(c.site.budget); err != nil {
		c.fault(kinds.Fits, "in the foreign read, "+err.Error())
	}
}

// load appends messages past the application.
func (c *chat) load(messages []kinds.Message) {
	protocol := c.way.protocolOf(c.model)
	for batch := range slices.Chunk(messages, mostPerWrite) {
		c.site.store(c.t).OK("POST", c.path()+"/messages", doc{"messages": encode(protocol, batch...)})
	}
}

// note adds messages to the history.
func (c *chat) note(messages ...kinds.Message) {
	tokens := c.model.Tokens(messages...)
	c.history = append(c.history, messages...)
	c.size += tokens
	c.written += tokens
}

func (c *chat) startBill() {
	c.cache = &promptcache.Cache{Count: c.model.TextTokens, Now: time.Now} // the server has the same clock
}

func (c *chat) exchange() kinds.Exchange {
	x, _ := c.next() // a chat is endless
	return x
}

func (c *chat) path() string { return testnode.ContextPath(c.way.context(c.id)) }

func (c *chat) tokens(percent int) int { return c.site.budget * percent / 100 }

func (c *chat) fault(rule kinds.Rule, detail string) {
	if c.row.faults[rule] == "" {
		c.row.faults[rule] = fmt.Sprintf("call %d: %s", c.row.calls, detail)
	}
}
