package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

const (
	gatewayTokens  = 100_000
	gatewayStreams = 500
	gatewayPrefix  = "gateway"
	// gatewayAdded is the target for the time that the gateway adds to the first token, in ms.
	gatewayAdded = 2
)

// model is a Chat Completions server on loopback. It reads a request without parsing it, so that it
// hides none of the gateway's time.
type model struct {
	url     string
	mu      sync.Mutex
	request []byte        // the last one
	hold    chan struct{} // unless nil, a reply goes on until it is closed
}

func (m *model) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet { // it states no limit
		http.NotFound(w, r)
		return
	}
	m.mu.Lock()
	m.request = slices.Grow(m.request[:0], int(r.ContentLength))[:r.ContentLength]
	_, err := io.ReadFull(r.Body, m.request)
	hold := m.hold
	m.mu.Unlock()
	w.Header().Set("Content-Type", "text/event-stream")
	for more := err == nil; more; {
		_, err = io.WriteString(w, `data: {"choices":[{"index":0,"delta":{"content":"token "}}]}`+"\n\n")
		if w.(http.Flusher).Flush(); hold == nil || err != nil {
			break
		}
		select {
		case <-hold:
			more = false
		case <-time.After(tokenEvery):
		}
	}
	_, _ = io.WriteString(w, `data: {"choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}`+"\n\ndata: [DONE]\n\n")
}

// gateway measures the time that the gateway adds to the first token, and the memory of a stream.
func gateway(b *bench) error {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	m := &model{url: "http://" + ln.Addr().String()}
	upstream := &http.Server{Handler: m}
	go func() { _ = upstream.Serve(ln) }() // it ends with Close
	defer upstream.Close()
	s, err := b.startOurs("", "FASTPACA_OPENAI_BASE_URL="+m.url+"/v1")
	if err != nil {
		return err
	}
	history, err := b.gatewayHistory(s)
	if err != nil {
		return err
	}
	for i, resend := range []bool{false, true} {
		if _, err := b.addHistory(s, i, history); err != nil {
			return err
		}
		if err := b.firstToken(s, m, contextID(gatewayPrefix, i), history, resend); err != nil {
			return err
		}
	}
	// Only now, because the snapshots of this load would run beside the turns above.
	b.stepOf(0.3, "%d contexts of %d tokens", gatewayStreams, gatewayTokens)
	for i := 2; i < gatewayStreams; i++ {
		if _, err := b.addHistory(s, i, history); err != nil {
			return err
		}
	}
	return b.concurrentReplies(s, m)
}

// addHistory appends messages to a context, and returns their tokens.
func (b *bench) addHistory(s *server, context int, messages []string) (tokens int, err error) {
	body := `{"messages":[` + strings.Join(messages, ",") + `]}`
	response, err := b.call(s, http.MethodPost, contextPath(contextID(gatewayPrefix, context))+"/messages", []byte(body), http.StatusCreated)
	var appended struct {
		Results []struct {
			Tokens int `json:"token_estimate"`
		}
	}
	err = errors.Join(err, json.Unmarshal(response, &appended))
	for _, r := range appended.Results {
		tokens += r.Tokens
	}
	return tokens, err
}

// gatewayHistory creates the contexts, and returns a history that it has counted in a spare one.
func (b *bench) gatewayHistory(s *server) (history []string, err error) {
	a, err := newAgent()
	if err != nil {
		return nil, err
	}
	if err := b.putContexts(s, gatewayPrefix, gatewayStreams+1, `{"token_budget":200000,"policy":{"strategy":"budget"}}`); err != nil {
		return nil, err
	}
	for i, tokens := 0, 0; tokens < gatewayTokens; i++ {
		exchange := []string{
			`{"role":"user","content":` + a.questions[i] + `}`,
			fmt.Sprintf(`{"role":"assistant","tool_calls":[{"id":"c%d","type":"function","function":{"name":"read","arguments":"{}"}}]}`, i),
			fmt.Sprintf(`{"role":"tool","tool_call_id":"c%d","content":%s}`, i, a.outputs[i]),
			`{"role":"assistant","content":` + a.replies[i] + `}`,
		}
		n, err := b.addHistory(s, gatewayStreams, exchange)
		if err != nil {
			return nil, err
		}
		tokens, history = tokens+n, append(history, exchange...)
	}
	return history, nil
}

// askModel streams a reply to its end, and calls first when the first token has arrived.
func (b *bench) askModel(url, context string, body []byte, first func()) error {
	r, err := http.NewRequestWithContext(b.ctx, http.MethodPost, url+"/v1/chat/completions", bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("X-Fastpaca-Context", context)
	response, err := b.http.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	in := bufio.NewReader(response.Body)
	line, _ := in.ReadBytes('\n') // the check below covers an error
	first()
	rest, err := io.ReadAll(in)
	if err != nil || !bytes.Contains(line, []byte("token")) || !bytes.HasSuffix(rest, []byte("[DONE]\n\n")) {
		return fmt.Errorf("a reply is incomplete (%v): %s%s", err, line, rest[max(len(rest)-300, 0):])
	}
	return nil
}

func chatRequest(messages ...string) []byte {
	return []byte(`{"model":"m","stream":true,"messages":[` + strings.Join(messages, ",") + `]}`)
}

// firstToken alternates between a turn through the gateway, and the request that the model got
// for it, sent directly.
func (b *bench) firstToken(s *server, m *model, context string, history []string, resend bool) error {
	id, sends := "gateway.added", "only the new message"
	if resend {
		id, sends = "gateway.added_resent", "its whole history"
	}
	b.stepOf(0.2, "the client sends %s", sends)
	var ours, direct hist.H
	for i := range b.pickInt(500, 100) {
		question := fmt.Sprintf(`{"role":"user","content":"Question %d"}`, i)
		body := chatRequest(question)
		if resend {
			body = chatRequest(append(history, question)...)
			history = append(history, question, `{"role":"assistant","content":"token "}`)
		}
		start := time.Now()
		if err := b.askModel("http://"+s.Addr.String(), context, body, func() { ours.Record(time.Since(start)) }); err != nil {
			return err
		}
		m.mu.Lock()
		body = bytes.Clone(m.request)
		m.mu.Unlock()
		start = time.Now()
		if err := b.askModel(m.url, context, body, func() { direct.Record(time.Since(start)) }); err != nil {
			return err
		}
	}
	ms := func(h *hist.H, q float64) float64 { return h.Quantile(q).Seconds() * 1e3 }
	what := fmt.Sprintf("time added to the first token at %d tokens, the client sends %s", gatewayTokens, sends)
	b.claim(id, what+", p50", []float64{ms(&ours, 0.5) - ms(&direct, 0.5)}, "ms", atMost(gatewayAdded))
	b.rep.Fact(id+"_p99", what+", p99", ms(&ours, 0.99)-ms(&direct, 0.99), "ms")
	b.rep.Fact(id+"_direct", fmt.Sprintf("first token of the mock itself for %d kB, p50", len(m.request)/1000), ms(&direct, 0.5), "ms")
	return nil
}

// concurrentReplies holds a stream open in each context, and checks that all turns are stored.
func (b *bench) concurrentReplies(s *server, m *model) error {
	b.stepOf(0.3, "%d streams", gatewayStreams)
	stored, err := b.storedSeqs(s, gatewayPrefix, gatewayStreams)
	if err != nil {
		return err
	}
	before, err := proc.Mem(s.PID())
	if err != nil {
		return err
	}
	hold := make(chan struct{})
	m.mu.Lock()
	m.hold = hold
	m.mu.Unlock()
	var all sync.WaitGroup
	failures := make([]error, gatewayStreams)
	for i := range gatewayStreams {
		begun := make(chan struct{})
		first := sync.OnceFunc(func() { close(begun) })
		all.Go(func() {
			defer first()
			failures[i] = b.askModel("http://"+s.Addr.String(), contextID(gatewayPrefix, i), chatRequest(`{"role":"user","content":"Go on."}`), first)
		})
		<-begun
	}
	time.Sleep(3 * time.Second)
	after, err := proc.Mem(s.PID())
	close(hold)
	all.Wait()
	if err := errors.Join(append(failures, err)...); err != nil {
		return err
	}
	of := fmt.Sprintf("%d concurrent streams at %d tokens each", gatewayStreams, gatewayTokens)
	b.rep.Fact("gateway.stream", "memory of a stream (resident), "+of, float64(after.RSS-before.RSS)/gatewayStreams/1e3, "kB")
	return b.checkSeqs(s, gatewayPrefix, gatewayStreams, stored+2*gatewayStreams)
}
