package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
)

// stepProtocol has the JSON of one provider's API, as formats for fmt.
type stepProtocol struct {
	path     string
	request  string // of the messages
	call     string // of its number
	result   string // of that number and a text
	response string // of a call and the input tokens
}

var (
	chatProtocol = &stepProtocol{
		path:     "/v1/chat/completions",
		request:  `{"model":"m","messages":[%s]}`,
		call:     `{"role":"assistant","content":null,"tool_calls":[{"id":"call_%016x","type":"function","function":{"name":"read","arguments":"{}"}}]}`,
		result:   `{"role":"tool","tool_call_id":"call_%016x","content":%s}`,
		response: `{"choices":[{"index":0,"message":%s,"finish_reason":"tool_calls"}],"usage":{"prompt_tokens":%d,"completion_tokens":20}}`,
	}
	messagesProtocol = &stepProtocol{
		path:     "/v1/messages",
		request:  `{"model":"listed","max_tokens":1000,"messages":[%s]}`,
		call:     `{"role":"assistant","content":[{"type":"tool_use","id":"call_%016x","name":"read","input":{}}]}`,
		result:   `{"role":"user","content":[{"type":"tool_result","tool_use_id":"call_%016x","content":%s}]}`,
		response: `{"id":"msg_1","type":"message",%s,"stop_reason":"tool_use","usage":{"input_tokens":%d,"output_tokens":20}}`,
	}
	responsesProtocol = &stepProtocol{
		path:     "/v1/responses",
		request:  `{"model":"m","store":false,"input":[%s]}`,
		call:     `{"type":"function_call","call_id":"call_%016x","name":"read","arguments":"{}"}`,
		result:   `{"type":"function_call_output","call_id":"call_%016x","output":%s}`,
		response: `{"id":"resp_1","object":"response","status":"completed","output":[%s],"usage":{"input_tokens":%d,"output_tokens":20}}`,
	}
)

// stepModel replies with the tool call that the agent expects next. It parses no request.
type stepModel struct {
	*httptest.Server
	limit int // of the model "listed"
	next  atomic.Pointer[stepReply]
}

type stepReply struct {
	protocol *stepProtocol
	call     string
}

func newStepModel(limit int) *stepModel {
	m := &stepModel{limit: limit}
	m.Server = httptest.NewServer(m)
	return m
}

func (m *stepModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const bytesPerToken = 4
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprintf(w, `{"data":[{"id":"listed","max_input_tokens":%d}]}`, m.limit)
		return
	}
	size, _ := io.Copy(io.Discard, r.Body) // the sender notices a broken connection
	next := m.next.Load()
	call := next.call
	if next.protocol == messagesProtocol {
		call = call[1 : len(call)-1] // the response is the message itself
	}
	fmt.Fprintf(w, next.protocol.response, call, size/bytesPerToken)
}
