package demo

import (
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// bytesPerToken is how the scripted model counts.
	bytesPerToken = 4
	// requestMax bounds a request to it.
	requestMax = 1 << 20
)

// scriptedModel stands in for a provider of Chat Completions, so that the demo's records of turns
// come from the real gateway. Its prompt cache holds the messages of the request before.
type scriptedModel struct {
	replies map[string]string // by question

	mu     sync.Mutex
	before []json.RawMessage
}

// startModel serves the replies of the script on a loopback port, and returns its base URL.
func startModel(s *script) (url string, stop func(), err error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	model := &scriptedModel{replies: map[string]string{}}
	for _, t := range s.Turns {
		model.replies[t.Question] = t.Reply
	}
	server := &http.Server{Handler: model, ReadHeaderTimeout: time.Minute}
	go server.Serve(ln)
	return "http://" + ln.Addr().String() + "/v1", func() { server.Close() }, nil
}

func (m *scriptedModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request struct{ Messages []json.RawMessage }
	var question struct{ Content string }
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, requestMax)).Decode(&request)
	if err == nil && len(request.Messages) > 0 {
		// A message of another shape has no reply.
		_ = json.Unmarshal(request.Messages[len(request.Messages)-1], &question)
	}
	w.Header().Set("Content-Type", "application/json")
	reply, known := m.replies[question.Content]
	if !known {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write([]byte(`{"error":{"message":"the demo has no model; run fastpaca server with FASTPACA_OPENAI_BASE_URL"}}`))
		return
	}
	input, cached := m.count(request.Messages)
	type object = map[string]any
	_ = json.NewEncoder(w).Encode(object{
		"model":   modelName,
		"choices": []object{{"message": object{"role": "assistant", "content": reply}, "finish_reason": "stop"}},
		"usage": object{
			"prompt_tokens": input, "prompt_tokens_details": object{"cached_tokens": cached}, "completion_tokens": len(reply) / bytesPerToken,
		},
	})
}

// count returns the tokens of a request, and those of the start that it shares with the one before.
func (m *scriptedModel) count(messages []json.RawMessage) (input, cached int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	shared := true
	for i, message := range messages {
		tokens := len(message) / bytesPerToken
		input += tokens
		shared = shared && i < len(m.before) && bytes.Equal(message, m.before[i])
		if shared {
			cached += tokens
		}
	}
	m.before = messages
	return input, cached
}
