package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
)

// scriptedModel is a Chat Completions server on loopback, which gives prepared replies in order.
type scriptedModel struct {
	*httptest.Server

	mu              sync.Mutex
	replies         [][]byte
	messages, bytes int // of the requests since expect
}

func newScriptedModel() *scriptedModel {
	m := &scriptedModel{}
	m.Server = httptest.NewServer(m)
	return m
}

// expect sets the replies to the next requests, and resets the counts.
func (m *scriptedModel) expect(replies [][]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.replies, m.messages, m.bytes = replies, 0, 0
}

func (m *scriptedModel) received() (messages, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.messages, m.bytes
}

func (m *scriptedModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet { // it states no limit
		http.NotFound(w, r)
		return
	}
	request, err := io.ReadAll(r.Body)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil || len(m.replies) == 0 {
		http.Error(w, "an incomplete or unexpected request", http.StatusBadRequest)
		return
	}
	reply := m.replies[0]
	m.replies = m.replies[1:]
	m.messages += bytes.Count(request, []byte(`"role":`)) // quotes in a text are escaped
	m.bytes += len(request)
	reason := "stop"
	if bytes.Contains(reply, []byte(`"tool_calls":`)) {
		reason = "tool_calls"
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"choices":[{"index":0,"message":%s,"finish_reason":%q}]}`, reply, reason)
}
