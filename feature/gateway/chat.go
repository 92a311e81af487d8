package gateway

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/sse"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/store/turn/record"
)

// strictChat is the format for servers that accept only the standard fields.
const strictChat = "openai-strict"

// chat serves POST /v1/chat/completions.
func (g *gateway) chat(w http.ResponseWriter, r *request) error {
	if r.context == "" {
		return g.relayUnnamed(w, r, &chatReply{})
	}
	// A context keeps one reply, and a client that is only recorded must not fail for that.
	if r.fields.Number("n") > 1 && r.mode == turn.Record {
		return g.relayAsSent(w, r, &chatReply{})
	}
	if r.fields.Number("n") > 1 {
		return unsupported(`field "n" must be 1, because a context keeps one reply; leave out the header ` + headerContext + " for more")
	}
	want, err := r.window("openai", "tools", "functions", "response_format")
	if err != nil {
		return err
	}
	lead := countInstructions(r.messages)
	want.Instructions, want.Input = r.messages[:lead], r.messages[lead:]
	t, err := g.beginNamed(r, want)
	if err != nil {
		return err
	}
	return g.relay(w, r, t, func() (protocol, jsonscan.Fields) {
		p := &chatReply{hostedTools: r.fields.Get("web_search_options") != nil, trustsDone: want.Mode == turn.Record}
		if t.Reads == turn.WholeRequest {
			return p, r.fields
		}
		fields := r.fields
		options := fields.Object("stream_options")
		mayAdd := want.Format != strictChat && !t.rung.NoOptions
		if fields.IsTrue("stream") && !options.IsTrue("include_usage") && mayAdd {
			fields = fields.With("stream_options", options.With("include_usage", []byte("true")).Encode())
			p.hideUsage = true
		}
		return p, withWindow(fields, t.Fields)
	})
}

// chatReply is the protocol of Chat Completions.
type chatReply struct {
	hideUsage   bool // only the gateway has asked for the chunk with the usage
	hostedTools bool // see protocol.reply
	trustsDone  bool // the client is only recorded, and judges itself whether a stream is complete

	message  merged
	head     []byte // the fields that every chunk has
	finished bool
	counted  bool // a chunk with only the usage has followed all output
}

func (c *chatReply) read(body []byte) ([]byte, error) {
	completion := jsonscan.ParseFields(body)
	choices := jsonscan.List(completion.Get("choices"))
	if len(choices) == 0 {
		return nil, notAReply(completion)
	}
	choice := jsonscan.ParseFields(choices[0])
	reported := record.Reply{Finish: choice.Text("finish_reason")}
	if reported.Finish == "error" {
		return nil, errRejected
	}
	message := choice.Object("message")
	if message == nil && !reported.Filtered() { // Gemini's filtered choice has none
		return nil, errBadReply
	}
	c.message = merged{value: message.Encode()}
	return body, nil
}

// notAReply returns the error for a body that came with the status 200 and holds no reply.
func notAReply(body jsonscan.Fields) error {
	if body.Get("error") != nil {
		return errRejected
	}
	return errBadReply
}

func (c *chatReply) add(e sse.Event, chunk jsonscan.Node) (step, error) {
	s := step{out: e.Raw}
	switch {
	case string(e.Data) == "[DONE]" && !c.finished && !c.counted && !c.trustsDone:
		// Proxies also end a broken stream with [DONE]. But some servers send no
		// finish_reason.
		return s, errBrokenStream
	case string(e.Data) == "[DONE]":
		return step{out: e.Raw, phase: ended}, nil
	case len(e.Data) > 0 && !chunk.Exists():
		return s, errBadReply
	case chunk.Get("error").Exists():
		return step{out: e.Raw, phase: failed}, nil
	}
	choice := chunk.Get("choices").First()
	onlyUsage := !choice.Exists() && chunk.Object("usage").Exists()
	if onlyUsage {
		c.counted = c.head != nil
	} else if c.counted && continuesReply(choice.Object("delta")) {
		c.counted = false
	}
	if onlyUsage && c.hideUsage {
		s.out = nil // many programs read choices[0] of every chunk
	}
	if !choice.Exists() {
		return s, nil
	}
	if c.head == nil {
		c.head = chunk.Fields().Without("choices", "usage").Encode()
	}
	delta := withTextContent(choice.Object("delta"))
	s.text = delta.Get("content")
	switch string(choice.Text("finish_reason")) {
	case "":
	case "error":
		s.phase = failed
	default:
		c.finished, s.phase = true, complete
	}
	return s, c.message.addFields(delta)
}

// continuesReply reports whether a delta has output. After the usage of a spoken reply, OpenAI sends
// one more that only says when the audio expires.
func continuesReply(delta jsonscan.Node) bool {
	for field := range delta.Children() {
		isOutput := field.Kind() == '"' && slices.Contains(streamedFields, string(field.Name())) && !jsonscan.IsEmpty(field.JSON())
		if isOutput || continuesReply(field) {
			return true
		}
	}
	return false
}

// withTextContent turns a delta's list of thinking and text parts into the text. Mistral switches
// between such lists and strings within one reply.
func withTextContent(delta jsonscan.Node) jsonscan.Node {
	content := delta.Get("content")
	if content.Kind() != '[' {
		return delta
	}
	var text []byte
	for part := range content.Children() {
		if typ := string(part.Text("type")); typ != "text" && typ != "thinking" {
			return delta
		}
		text = append(text, part.Text("text")...)
	}
	return jsonscan.ParseTree(delta.Fields().With("content", quote(string(text))).Encode())
}

func (c *chatReply) stop(text string) []byte {
	c.message = merged{value: jsonscan.Fields{{"content", quote(text)}}.Encode()}
	last := jsonscan.ParseFields(c.head).With("choices", []byte(`[{"index":0,"delta":{},"finish_reason":"stop"}]`))
	return append(appendEvent(nil, "", last.Encode()), "data: [DONE]\n\n"...)
}

func (c *chatReply) reply() ([][]byte, bool) {
	message := jsonscan.ParseFields(c.message.encode()).With("role", quote("assistant"))
	calls := jsonscan.List(message.Get("tool_calls"))
	for i, text := range calls {
		call := jsonscan.ParseFields(text)
		if function := call.Object("function"); hasBrokenArguments(function) {
			calls[i] = call.With("function", function.With("arguments", quote("{}")).Encode()).Encode()
		}
	}
	if len(calls) > 0 {
		message = message.With("tool_calls", jsonscan.AppendList(nil, calls))
	} else if message.Get("content") == nil && message.Get("function_call") == nil {
		message = message.With("content", quote(""))
	}
	return [][]byte{message.Encode()}, c.hostedTools
}

// hasBrokenArguments reports whether max_tokens has cut a call short. Local servers parse the
// arguments of earlier calls, and would reject every later turn.
func hasBrokenArguments(call jsonscan.Fields) bool {
	arguments := call.Text("arguments")
	return arguments != "" && !json.Valid([]byte(arguments))
}

func (*chatReply) failure(e *client.Error) []byte {
	return appendEvent(nil, "", jsonscan.Fields{{"error", openAIError(e)}}.Encode())
}
