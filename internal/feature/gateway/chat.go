package gateway

import (
	"net/http"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
)

// strictChat is the format for servers that accept only the standard fields.
const strictChat = "openai-strict"

// chat serves POST /v1/chat/completions.
func (g *gateway) chat(w http.ResponseWriter, httpRequest *http.Request, _ *client.Client) error {
	r, err := g.readRequest(httpRequest, "messages")
	if err != nil {
		return err
	}
	if r.context == "" {
		return g.relay(w, r, &chatReply{stateless: true}, nil, r.body)
	}
	if r.fields.number("n") > 1 {
		return unsupported(`field "n" must be 1, because a context keeps one reply; leave out the header ` + headerContext + " for more")
	}
	want, err := r.window("openai", "tools", "functions", "response_format")
	if err == nil {
		err = r.checkMessages("messages")
	}
	if err != nil {
		return err
	}
	lead := countInstructions(r.messages)
	want.Instructions, want.Input = r.messages[:lead], r.messages[lead:]
	store, err := feature.DelegateOf(r.Context())(r.context, true)
	if err != nil {
		return err
	}
	t, err := g.begin(r, store, r.context, want)
	if err != nil {
		return err
	}
	t.keepFirstInstructions(want.Instructions)
	fields, p := r.fields.without("messages"), &chatReply{hostedTools: r.fields.get("web_search_options") != nil}
	if options := fields.object("stream_options"); fields.isTrue("stream") && !options.isTrue("include_usage") && want.Format != strictChat {
		fields, p.hideUsage = fields.with("stream_options", options.with("include_usage", []byte("true")).encode()), true
	}
	return g.relay(w, r, p, t, fields.around(t.Fields)...)
}

// chatReply is the protocol of Chat Completions.
type chatReply struct {
	stateless   bool // nothing is stored, and there may be several choices
	hideUsage   bool // only the gateway has asked for the chunk with the usage
	hostedTools bool // the usage includes text that is not in the request

	message     merged
	head        []byte // the fields that every chunk has
	finished    bool
	counted     bool // the last chunk has only the usage
	inputTokens uint64
}

func (c *chatReply) read(body []byte) ([]byte, error) {
	if c.stateless {
		return body, nil
	}
	completion := parseObject(body)
	choices := elements(completion.get("choices"))
	if len(choices) == 0 || parseObject(choices[0]).text("finish_reason") == "error" {
		return nil, notAReply(completion)
	}
	message := parseObject(choices[0]).object("message")
	if message == nil {
		return nil, errBadReply
	}
	c.message, c.inputTokens = merged{value: message.encode()}, completion.object("usage").number("prompt_tokens")
	return body, nil
}

// notAReply returns the error for a body that came with the status 200 and holds no reply.
func notAReply(body object) error {
	if message := body.object("error").text("message"); message != "" {
		return badGateway("the upstream reported an error: " + message)
	}
	return errBadReply
}

func (c *chatReply) add(e event, chunk object) (step, error) {
	s := step{out: e.raw}
	switch {
	case string(e.data) == "[DONE]" && !c.finished && !c.counted:
		// Proxies also end a broken stream with [DONE]. But some servers send no
		// finish_reason.
		return s, errBrokenStream
	case string(e.data) == "[DONE]":
		return step{out: e.raw, phase: ended}, nil
	case len(e.data) > 0 && chunk == nil:
		return s, errBadReply
	case chunk.get("error") != nil:
		return step{out: e.raw, phase: failed}, nil
	}
	choices := elements(chunk.get("choices"))
	usage := chunk.object("usage")
	if chunk != nil {
		c.counted = usage != nil && len(choices) == 0 && c.head != nil
	}
	if usage != nil {
		if c.inputTokens = usage.number("prompt_tokens"); c.hideUsage && len(choices) == 0 {
			s.out = nil // many programs read choices[0] of every chunk
		}
	}
	if len(choices) == 0 {
		return s, nil
	}
	if c.head == nil {
		c.head = chunk.without("choices", "usage").encode()
	}
	choice := parseObject(choices[0])
	delta := withTextContent(choice.object("delta"))
	if s.text = delta.text("content"); !c.stateless && !c.message.addFields(delta) {
		return s, errLargeReply
	}
	switch choice.text("finish_reason") {
	case "":
	case "error":
		return s, errBrokenStream
	default:
		c.finished, s.phase = true, complete
	}
	return s, nil
}

// withTextContent turns a delta's list of thinking and text parts into the text. Mistral switches
// between such lists and strings within one reply.
func withTextContent(delta object) object {
	content := delta.get("content")
	if len(content) == 0 || content[0] != '[' {
		return delta
	}
	var text []byte
	for _, element := range elements(content) {
		part := parseObject(element)
		if typ := part.text("type"); typ != "text" && typ != "thinking" {
			return delta
		}
		text = append(text, part.text("text")...)
	}
	return delta.with("content", quote(string(text)))
}

func (c *chatReply) stop(text string) []byte {
	c.message, c.inputTokens = merged{value: object{{"content", quote(text)}}.encode()}, 0
	last := parseObject(c.head).with("choices", []byte(`[{"index":0,"delta":{},"finish_reason":"stop"}]`))
	return append(appendEvent(nil, "", last.encode()), "data: [DONE]\n\n"...)
}

func (c *chatReply) reply() ([][]byte, uint64) {
	message := parseObject(c.message.encode()).with("role", quote("assistant"))
	if message.get("content") == nil && len(elements(message.get("tool_calls"))) == 0 && message.get("function_call") == nil {
		message = message.with("content", quote(""))
	}
	if c.hostedTools {
		c.inputTokens = 0
	}
	return [][]byte{message.encode()}, c.inputTokens
}

func (*chatReply) failure(e *client.Error) []byte {
	return appendEvent(nil, "", object{{"error", openAIError(e)}}.encode())
}
