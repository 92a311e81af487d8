package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"

	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/internal/testkit/promptcache"
	"github.com/fastpaca/context-store/tokenize"
)

const (
	billedBudget = 100_000
	billedRecall = 2000
	// billedHistory is the number of exchanges before the first turn. They exceed the budget.
	billedHistory = 300
)

// billedRoute is a model with the protocol in which the gateway calls it.
type billedRoute struct {
	model, path string
	limit       string // the field that limits the reply
	response    string // a format for the JSON string of the reply
}

var billedRoutes = []billedRoute{
	{billedGPT, "/v1/chat/completions", "max_completion_tokens", `{"choices":[{"message":{"role":"assistant","content":%s},"finish_reason":"stop"}]}`},
	{billedClaude, "/v1/messages", "max_tokens", `{"role":"assistant","content":[{"type":"text","text":%s}],"stop_reason":"end_turn"}`},
}

// gatewayCosts bills a chat through the gateway with each provider, without and with recall.
func gatewayCosts(b *bench, run *agent, counter *tokenize.Counter) error {
	turns := b.pickInt(200, 10)
	b.rep.Table(fmt.Sprintf("Means of %d turns through the gateway with a full window of %d tokens", turns, billedBudget),
		"model", "recall_tokens", "billed tokens", "from the cache")
	for _, route := range billedRoutes {
		for _, recall := range []int{0, billedRecall} {
			b.stepOf(0.25/float64(len(billedRoutes)), "%s, recall of %d tokens", route.model, recall)
			chat := &billedChat{route: route, run: run}
			chat.cache.Count = func(text string) int { return counter.Count([]byte(text)) }
			// The first turn only fills the cache.
			if err := chat.talk(b, 1+turns, recall); err != nil {
				return err
			}
			var billed, read, input float64
			for _, bill := range chat.bills[1:] {
				billed += bill.Billed
				read += float64(bill.Read)
				input += float64(bill.Input)
			}
			b.rep.Row(route.model, fmt.Sprint(recall), report.Number(billed/float64(turns), ""), fmt.Sprintf("%.0f%%", 100*read/input))
		}
	}
	return nil
}

// billedChat is a conversation without tools, and the provider at its other end.
type billedChat struct {
	route billedRoute
	run   *agent
	cache promptcache.Cache

	mu    sync.Mutex
	bills []promptcache.Bill
}

func (c *billedChat) talk(b *bench, turns, recall int) error {
	provider := httptest.NewServer(c)
	defer provider.Close()
	s, err := b.startOurs("", "FASTPACA_OPENAI_BASE_URL="+provider.URL+"/v1", "FASTPACA_ANTHROPIC_BASE_URL="+provider.URL)
	if err != nil {
		return err
	}
	store, err := b.storedWindow(s, "billed", billedBudget, `{"strategy":"budget"}`)
	if err != nil {
		return err
	}
	var history [][]byte
	for n := range billedHistory {
		history = append(history, c.question(n), fmt.Appendf(nil, `{"role":"assistant","content":%s}`, c.run.outputs[n]))
	}
	if _, err := store(history); err != nil {
		return err
	}
	headers := []string{"X-Fastpaca-Context", "billed"}
	if recall > 0 {
		headers = append(headers, "X-Fastpaca-Window", fmt.Sprint("recall_tokens=", recall))
	}
	for n := range turns {
		body := fmt.Appendf(nil, `{"model":%q,%q:8000,"messages":[%s]}`, c.route.model, c.route.limit, c.question(billedHistory+n))
		if _, err := b.call(s, http.MethodPost, c.route.path, body, http.StatusOK, headers...); err != nil {
			return err
		}
	}
	return nil
}

func (c *billedChat) question(n int) []byte {
	return fmt.Appendf(nil, `{"role":"user","content":%s}`, c.run.questions[n])
}

func (c *billedChat) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != c.route.path { // the gateway looks up the model's limit
		http.NotFound(w, r)
		return
	}
	body, _ := io.ReadAll(r.Body) // Bill rejects a partial body
	bill, err := c.cache.Bill(body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, c.route.response, c.run.outputs[billedHistory+len(c.bills)])
	c.bills = append(c.bills, bill)
}
