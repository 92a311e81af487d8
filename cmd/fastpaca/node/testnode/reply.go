package testnode

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// Reply writes a response in the protocol of the request.
type Reply struct {
	*Call
	W      http.ResponseWriter
	Usage  int    // the input tokens that it reports
	ItemID string // of its message in Responses, if not empty

	text  string
	begun bool
}

// Event sends one event of a stream. name is empty in Chat Completions.
func (r *Reply) Event(name string, data Doc) {
	r.W.Header().Set("Content-Type", "text/event-stream")
	if name != "" {
		data["type"] = name
		fmt.Fprintf(r.W, "event: %s\n", name)
	}
	text, _ := json.Marshal(data)
	fmt.Fprintf(r.W, "data: %s\n\n", text)
	r.W.(http.Flusher).Flush()
}

// Delta adds text to the reply, and sends it if that is streamed.
func (r *Reply) Delta(text string) {
	first := !r.begun
	r.text += text
	r.begun = true
	if !r.Fields().IsTrue("stream") {
		return
	}
	switch r.URL.Path {
	case Chat:
		r.Event("", Doc{"id": "c1", "choices": []Doc{{"index": 0, "delta": Doc{"role": "assistant", "content": text}}}})
	case Messages:
		if first {
			r.Event("message_start", Doc{"message": Doc{"role": "assistant", "content": []Doc{}, "usage": Doc{"input_tokens": r.Usage}}})
			r.Event("content_block_start", Doc{"index": 0, "content_block": Doc{"type": "text", "text": ""}})
		}
		r.Event("content_block_delta", Doc{"index": 0, "delta": Doc{"type": "text_delta", "text": text}})
	case Responses:
		if first {
			r.Event("response.created", Doc{"response": Doc{"id": "resp_theirs", "status": "in_progress", "output": []Doc{}}})
		}
		r.Event("response.output_text.delta", Doc{"delta": text})
	}
}

// Say completes the reply with this text.
func (r *Reply) Say(text string) {
	r.Delta(text)
	usage := Doc{"prompt_tokens": r.Usage, "input_tokens": r.Usage}
	item := Doc{"type": "message", "role": "assistant", "content": []Doc{{"type": "output_text", "text": r.text}}}
	if r.ItemID != "" {
		item["id"] = r.ItemID
	}
	whole := map[string]Doc{
		Chat:     {"choices": []Doc{{"message": Assistant(r.text), "finish_reason": "stop"}}, "usage": usage, "extra": 1},
		Messages: {"role": "assistant", "content": []Doc{{"type": "text", "text": r.text}}, "usage": usage, "extra": 1},
		Responses: {"id": "resp_theirs", "status": "completed", "instructions": json.RawMessage(r.Fields().Get("instructions")), "usage": usage, "extra": 1,
			"output": []Doc{item}},
	}[r.URL.Path]
	if r.text == "" {
		whole["output"] = []Doc{}
	}
	switch {
	case !r.Fields().IsTrue("stream"):
		r.W.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(r.W).Encode(whole)
	case r.URL.Path == Chat:
		r.Event("", Doc{"choices": []Doc{{"index": 0, "delta": Doc{}, "finish_reason": "stop"}}})
		if r.Fields().Get("stream_options") != nil {
			r.Event("", Doc{"choices": []Doc{}, "usage": usage})
		}
		fmt.Fprint(r.W, "data: [DONE]\n\n")
	case r.URL.Path == Messages:
		r.Event("content_block_stop", Doc{"index": 0})
		r.Event("message_delta", Doc{"delta": Doc{"stop_reason": "end_turn"}, "usage": Doc{"output_tokens": 1}})
		r.Event("message_stop", Doc{})
	default:
		r.Event("response.completed", Doc{"response": whole})
	}
}

// Send sends a whole message as a Model would. change, unless nil, may first alter each object of the
// response, and gets the name of the field that has it.
func (r *Reply) Send(m Message, change func(name string, object Doc)) {
	api := APIs[slices.Index(Paths, r.URL.Path)]
	x := &Exchange{id: fmt.Sprintf("%024d", r.Number), body: r.Body(), Tokens: r.Usage, reply: m}
	whole, events := api.reply(x)
	if change != nil {
		var copies []any // the events share objects
		_ = json.Unmarshal([]byte(JSON(append(events, whole))), &copies)
		eachObject("", copies, change)
		whole = copies[len(events)].(Doc)
		events = docs(copies[:len(events)])
	}
	api.write(r.W, x, whole, events)
}

// FailWith returns a script that sends this response, with pairs of header names and values.
func FailWith(status int, body string, headers ...string) func(*Reply) {
	return func(r *Reply) {
		for i := 0; i < len(headers); i += 2 {
			r.W.Header().Set(headers[i], headers[i+1])
		}
		r.W.WriteHeader(status)
		fmt.Fprint(r.W, body)
	}
}

// Pause queues a reply that streams "Half", and " and the rest" after resume. begun waits for the
// first part.
func (p *Provider) Pause() (begun, resume func()) {
	started, resumed := make(chan struct{}), make(chan struct{})
	p.Next(func(r *Reply) {
		r.Delta("Half")
		close(started)
		select {
		case <-resumed:
			r.Say(" and the rest")
		case <-r.Context().Done():
		}
	})
	return func() { <-started }, func() { close(resumed) }
}
