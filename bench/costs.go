package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/tokenize"
)

// costWindow is a way to choose the messages of a model request.
type costWindow struct {
	name   string
	policy string // of the context; empty for the sliding window, which the application cuts itself
	pastes bool   // the conversation is the chat with long pastes, and not the agent's run
}

var costWindows = []costWindow{
	{name: "sliding window"},
	{name: "budget", policy: `{"strategy":"budget"}`},
	{name: "budget, keep 0.5", policy: `{"strategy":"budget","config":{"keep":0.5}}`},
	{name: "budget, keep 0.9", policy: `{"strategy":"budget","config":{"keep":0.9}}`},
	{name: "budget, max_tool_result_tokens 300", policy: `{"strategy":"budget","config":{"max_tool_result_tokens":300}}`},
	{name: "budget, keep_tool_results 2", policy: `{"strategy":"budget","config":{"keep_tool_results":2}}`},
	{name: "last_n", policy: `{"strategy":"last_n"}`},
	{name: "skip_parts", policy: `{"strategy":"skip_parts"}`},
	{name: "chat with pastes: sliding window", pastes: true},
	{name: "chat with pastes: budget", policy: `{"strategy":"budget"}`, pastes: true},
	{name: "chat with pastes: last_n", policy: `{"strategy":"last_n"}`, pastes: true},
}

// pasteEvery is the number of questions from one paste to the next.
const pasteEvery = 25

// nextStep returns what a conversation appends before its model request number n.
type nextStep func(n int) [][]byte

// costRun returns the agent's run: a history that fills the budget, and the steps after it.
func (a *agent) costRun(budget int) (history [][]byte, step nextStep) {
	history, first := a.history(0, budget)
	return history, func(n int) [][]byte { return a.step(0, first+n) }
}

// chatWithPastes returns a chat without tools, in which some questions are source code of 30 to
// 90% of the budget. Its history ends with the second of them, and so fills the budget.
func (a *agent) chatWithPastes(budget int, counter *tokenize.Counter) (history [][]byte, step nextStep) {
	turn := func(n int) [][]byte {
		rng := rand.New(rand.NewPCG(uint64(budget), uint64(n)))
		pick := func(texts []string) string { return texts[rng.IntN(len(texts))] }
		question := pick(a.questions)
		if n%pasteEvery == 0 {
			percent := []int{90, 30, 75, 45, 60}[n/pasteEvery%5]
			question = paste(func() string { return pick(a.outputs) }, budget*percent/100, counter)
		}
		return [][]byte{
			fmt.Appendf(nil, `{"role":"assistant","content":%s}`, pick(a.replies)),
			fmt.Appendf(nil, `{"role":"user","content":%s}`, question),
		}
	}
	for n := range pasteEvery + 1 {
		history = append(history, turn(n)...)
	}
	return history[1:], func(n int) [][]byte { return turn(pasteEvery + 1 + n) }
}

// paste joins JSON strings from next into one of at most so many tokens.
func paste(next func() string, tokens int, counter *tokenize.Counter) string {
	var text strings.Builder
	// Short excerpts fill the rest, until several were too long for it.
	for misses := 0; misses < 8; {
		var excerpt string
		_ = json.Unmarshal([]byte(next()), &excerpt) // the agent has encoded it
		size := counter.Count([]byte(excerpt))
		if size > tokens {
			misses++
			continue
		}
		text.WriteString(excerpt)
		tokens -= size
	}
	quoted, _ := json.Marshal(text.String()) // a string always encodes
	return string(quoted)
}

// costs replays one agent run, and one chat, under each window, and counts what a provider would
// charge. It measures no time, so its figures are the same on every machine with the same version
// of Go.
func costs(b *bench) error {
	run, err := newAgent()
	if err != nil {
		return err
	}
	counter, err := tokenize.New("tiktoken:gpt-4o")
	if err != nil {
		return err
	}
	s, err := b.startOurs("")
	if err != nil {
		return err
	}
	requests := b.pickInt(600, 150)
	for _, budget := range []int{8_000, 100_000} {
		b.rep.Table(fmt.Sprintf("Means of %d model requests with a full window of %d tokens", requests, budget),
			"window", "billed tokens", "from the cache", "invalid requests", "questions", "tool results", "smallest window")
		for i, w := range costWindows {
			b.stepOf(0.25/float64(len(costWindows)), "%s, %d tokens", w.name, budget)
			provider := &meteredProvider{counter: counter, parsed: map[string]meteredMessage{}}
			history, step := run.costRun(budget)
			if w.pastes {
				history, step = run.chatWithPastes(budget, counter)
			}
			next := provider.sliding(budget)
			if w.policy != "" {
				next, err = b.storedWindow(s, fmt.Sprint("costs-", budget, "-", i), budget, w.policy)
				if err != nil {
					return err
				}
			}
			if err := provider.replay(history, step, requests, next); err != nil {
				return err
			}
			b.rep.Row(provider.row(w.name, budget)...)
		}
	}
	return gatewayCosts(b, run, counter)
}

// nextWindow adds messages to a conversation, and returns those of the next model request.
type nextWindow func(added [][]byte) ([][]byte, error)

// storedWindow creates a context, and returns its windows.
func (b *bench) storedWindow(s *server, id string, budget int, policy string) (nextWindow, error) {
	path := "/v1/contexts/" + id
	settings := fmt.Appendf(nil, `{"token_budget":%d,"policy":%s}`, budget, policy)
	if _, err := b.call(s, http.MethodPut, path, settings, http.StatusCreated); err != nil {
		return nil, err
	}
	return func(added [][]byte) ([][]byte, error) {
		body := fmt.Appendf(nil, `{"messages":[%s]}`, bytes.Join(added, []byte{','}))
		if _, err := b.call(s, http.MethodPost, path+"/messages", body, http.StatusCreated); err != nil {
			return nil, err
		}
		response, err := b.call(s, http.MethodGet, path+"/context?format=openai", nil, http.StatusOK)
		if err != nil {
			return nil, err
		}
		var window struct{ Messages []json.RawMessage }
		err = json.Unmarshal(response, &window)
		messages := make([][]byte, len(window.Messages))
		for i, m := range window.Messages {
			messages[i] = m
		}
		return messages, err
	}, nil
}

// meteredMessage is what the provider needs of a message in OpenAI's format.
type meteredMessage struct {
	Role       string
	Content    string
	ToolCallID string `json:"tool_call_id"`
	ToolCalls  []struct {
		ID       string
		Function struct{ Name, Arguments string }
	} `json:"tool_calls"`

	id, tokens int
}

// meteredProvider sums up the requests of one conversation.
type meteredProvider struct {
	counter *tokenize.Counter
	parsed  map[string]meteredMessage // by JSON
	cache   windowCache

	billed                                                float64
	requests, invalid, tokens, cached, questions, results int
	smallest                                              int // tokens of one request
}

func (p *meteredProvider) read(message []byte) meteredMessage {
	m, known := p.parsed[string(message)]
	if known {
		return m
	}
	_ = json.Unmarshal(message, &m) // the agent's messages have this shape
	m.id = len(p.parsed)
	m.tokens = p.counter.Count([]byte(m.Content))
	for _, call := range m.ToolCalls {
		m.tokens += p.counter.Count([]byte(call.Function.Name + call.Function.Arguments))
	}
	p.parsed[string(message)] = m
	return m
}

// sliding returns the window that most applications build: the newest messages that fit.
func (p *meteredProvider) sliding(budget int) nextWindow {
	var window [][]byte
	used := 0
	return func(added [][]byte) ([][]byte, error) {
		for _, m := range added {
			window = append(window, m)
			used += p.read(m).tokens
		}
		for used > budget && len(window) > 1 {
			used -= p.read(window[0]).tokens
			window = window[1:]
		}
		return window, nil
	}
}

// replay fills the window with history, and then sends a request after each step.
func (p *meteredProvider) replay(history [][]byte, step nextStep, requests int, next nextWindow) error {
	first, err := next(history)
	if err != nil {
		return err
	}
	p.cache.bill(p.counted(first))
	for n := range requests {
		window, err := next(step(n))
		if err != nil {
			return err
		}
		p.charge(window)
	}
	return nil
}

func (p *meteredProvider) counted(window [][]byte) (messages []countedMessage) {
	for _, message := range window {
		m := p.read(message)
		messages = append(messages, countedMessage{m.Role, m.id, m.tokens})
	}
	return messages
}

// charge counts a request. It is invalid if a tool result lacks its call, or a call its result.
func (p *meteredProvider) charge(window [][]byte) {
	bill := p.cache.bill(p.counted(window))
	p.tokens += bill.Input
	p.cached += bill.Read
	p.billed += bill.Billed
	valid := true
	var open []string
	for _, message := range window {
		m := p.read(message)
		if m.Role == "tool" {
			p.results++
			valid = valid && slices.Contains(open, m.ToolCallID)
			open = slices.DeleteFunc(open, func(id string) bool { return id == m.ToolCallID })
			continue
		}
		if m.Role == "user" {
			p.questions++
		}
		valid = valid && len(open) == 0
		for _, call := range m.ToolCalls {
			open = append(open, call.ID)
		}
	}
	if p.requests == 0 || bill.Input < p.smallest {
		p.smallest = bill.Input
	}
	p.requests++
	if !valid || len(open) > 0 {
		p.invalid++
	}
}

func (p *meteredProvider) row(name string, budget int) []string {
	mean := func(sum float64) string { return report.Number(sum/float64(p.requests), "") }
	percent := func(part, whole int) string { return fmt.Sprintf("%.0f%%", 100*float64(part)/float64(whole)) }
	return []string{
		name, mean(p.billed), percent(p.cached, p.tokens), percent(p.invalid, p.requests),
		mean(float64(p.questions)), mean(float64(p.results)), percent(p.smallest, budget),
	}
}
