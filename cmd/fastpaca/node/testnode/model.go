package testnode

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/fastpaca/context-store/internal/testkit/promptcache"
)

// Message is a message of any protocol.
type Message struct {
	Role   string // system, user, assistant or tool
	Text   string
	Calls  []ToolCall
	CallID string // the call that a tool message is the result of
	Items  []any  // the output items of a reply in Responses, which a client resends
	// Thought is the reasoning before a reply. Messages and Responses sign it.
	Thought string
}

// signatureOf returns the signature, or the encrypted form, of a thought.
func signatureOf(thought string) string {
	return base64.StdEncoding.EncodeToString([]byte("signed " + thought))
}

// ToolCall is a call in a Message.
type ToolCall struct{ ID, Name, Arguments string }

// content returns all of a message that a model reads.
func (m Message) content() string {
	text := m.Text
	for _, call := range m.Calls {
		text += " " + call.Name + call.Arguments
	}
	return text
}

// ContentOf returns what a model reads, with a line for each message.
func ContentOf(messages []Message) string {
	var all strings.Builder
	for _, m := range messages {
		all.WriteString(m.content() + "\n")
	}
	return all.String()
}

// API translates between messages and the JSON of one protocol, for the mock and for its clients.
type API struct {
	Name, Path string
	// Encode returns the fields of a request that hold the history and the tools.
	Encode func(history []Message, tools []string) Doc
	// decode returns the messages of a request. stored has the items that the provider has kept.
	decode func(body Doc, stored map[string]Doc) ([]Message, error)
	// reply returns the response to an accepted request, whole and as the events of a stream.
	reply func(x *Exchange) (whole Doc, events []Doc)
	// tooLong returns the provider's error for a request above the model's limit.
	tooLong func(tokens, limit int) Doc
	// LastEvent is part of every complete stream.
	LastEvent string
}

// ReplyTokens is the room for the reply in a request from API.Encode.
const ReplyTokens = 200

// APIs are in the order of Paths.
var APIs = []*API{ChatAPI, AnthropicAPI, ResponsesAPI}

// Exchange is a request that the provider has received, and its outcome.
type Exchange struct {
	id       string
	body     Doc
	Messages []Message
	Tokens   int
	Bill     promptcache.Bill // of the text, without the framing that Tokens includes
	Err      error            // the reason for a rejection
	reply    Message
}

// ToolNames returns the names of the functions that the request offers.
func (x *Exchange) ToolNames() (names []string) {
	tools := docs(x.body["tools"])
	for _, item := range docs(x.body["input"]) {
		// Codex offers its tools to current models in an item "additional_tools".
		tools = append(tools, docs(item["tools"])...)
	}
	for _, tool := range tools {
		function, nested := tool["function"].(Doc)
		if nested {
			tool = function
		}
		names = append(names, str(tool["name"]))
	}
	return names
}

// ErrTooLong is the Err of an Exchange above the limit of its model.
var ErrTooLong = errors.New("the context limit is exceeded")

// Wording is an error for a request that is too long. Its text may have LIMIT and TOKENS.
type Wording struct {
	status int
	Text   string
}

// IsUnknown reports whether the manual lets the gateway miss the limit in such an error.
func (w Wording) IsUnknown() bool { return w.status != 0 && w.status != http.StatusTooManyRequests }

// Wordings are those of several providers. The first stands for that of the protocol.
var Wordings = []Wording{
	{},
	{http.StatusBadRequest, "This model's maximum prompt length is LIMIT but the request contains TOKENS tokens."},
	{http.StatusBadRequest, "Range of input length should be [1, LIMIT]"},
	{http.StatusRequestEntityTooLarge, "Request Entity Too Large"},
	{http.StatusUnprocessableEntity, "Input validation error"},
	{http.StatusTooManyRequests, "Request too large for m on tokens per min (TPM): Limit LIMIT, Requested TOKENS."},
}

// Model is a strict model. It rejects a request that is too long, that has a tool call without its
// result or the reverse, or whose tool arguments are not JSON. Its name selects the parameters that
// it accepts, and the rules of its prompt cache.
type Model struct {
	limit  int // of the request and the reserved reply together
	answer func(x *Exchange) Message
	// Wording replaces the protocol's error for a request that is too long, unless it is zero.
	Wording Wording
	cache   promptcache.Cache

	mu        sync.Mutex
	exchanges []*Exchange
}

// Take returns the requests since the last call.
func (m *Model) Take() []*Exchange {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.exchanges
	m.exchanges = nil
	return taken
}

// AddModel has a Model serve the requests with its name.
func (p *Provider) AddModel(name string, limit int, answer func(*Exchange) Message) *Model {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.models[name] = &Model{limit: limit, answer: answer}
	p.models[name].cache.Count = func(text string) int { return len(text) / bytesPerToken }
	return p.models[name]
}

func (p *Provider) serveModel(m *Model, r *Reply) {
	w, api := r.W, APIs[slices.Index(Paths, r.URL.Path)]
	x := &Exchange{id: fmt.Sprintf("%024d", r.Number), body: r.Body()}
	p.mu.Lock()
	x.Messages, x.Err = api.decode(x.body, p.stored)
	p.mu.Unlock()

	x.Tokens = countTokens(x)
	if x.Err == nil {
		x.Err = checkCalls(x.Messages)
	}
	if x.Err == nil && x.Tokens+reservedTokens(x.body) > m.limit {
		x.Err = ErrTooLong
	}
	if x.Err == nil {
		x.Err = promptcache.CheckModel(r.Raw)
	}
	if x.Err == nil {
		x.Bill, x.Err = m.cache.Bill(r.Raw)
		x.Tokens = max(x.Tokens, x.Bill.Input) // countTokens omits thinking
	}
	m.mu.Lock()
	if x.Err == nil {
		x.reply = m.answer(x)
	}
	m.exchanges = append(m.exchanges, x)
	m.mu.Unlock()

	switch {
	case errors.Is(x.Err, ErrTooLong) && m.Wording.status != 0:
		numbers := strings.NewReplacer("LIMIT", fmt.Sprint(m.limit), "TOKENS", fmt.Sprint(x.Tokens+reservedTokens(x.body)))
		writeJSON(w, m.Wording.status, errorBody(numbers.Replace(m.Wording.Text)))
	case errors.Is(x.Err, ErrTooLong):
		writeJSON(w, http.StatusBadRequest, api.tooLong(x.Tokens+reservedTokens(x.body), m.limit))
	case x.Err != nil:
		writeJSON(w, http.StatusBadRequest, errorBody(x.Err.Error()))
	default:
		p.respond(w, api, x)
	}
}

func (p *Provider) respond(w http.ResponseWriter, api *API, x *Exchange) {
	whole, events := api.reply(x)
	if x.body["store"] != false {
		p.mu.Lock()
		for _, item := range docs(whole["output"]) {
			p.stored[str(item["id"])] = item
		}
		p.mu.Unlock()
	}
	api.write(w, x, whole, events)
}

// write sends the result of API.reply in the form that the request has asked for.
func (api *API) write(w http.ResponseWriter, x *Exchange, whole Doc, events []Doc) {
	if x.body["stream"] != true {
		writeJSON(w, http.StatusOK, whole)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	for _, event := range events {
		if event["type"] != nil {
			fmt.Fprintf(w, "event: %s\n", event["type"])
		}
		fmt.Fprintf(w, "data: %s\n\n", JSON(event))
	}
	if api == ChatAPI {
		fmt.Fprint(w, "data: [DONE]\n\n")
	}
}

// cacheDetails returns the use of the prompt cache as OpenAI reports it.
func (x *Exchange) cacheDetails() Doc {
	return Doc{"cached_tokens": x.Bill.Read, "cache_write_tokens": x.Bill.Written}
}

const bytesPerToken, tokensPerMessage = 4, 4

// countTokens is the provider's tokenizer. Like a real one, it differs from the store's estimate.
func countTokens(x *Exchange) int {
	size := len(ContentOf(x.Messages)) + len(JSON(x.body["tools"]))
	return size/bytesPerToken + len(x.Messages)*tokensPerMessage
}

// reservedTokens returns the room that a request demands for its reply.
func reservedTokens(body Doc) int {
	for _, name := range []string{"max_tokens", "max_completion_tokens", "max_output_tokens"} {
		if tokens, ok := body[name].(float64); ok {
			return int(tokens)
		}
	}
	return 0
}

// checkCalls requires valid arguments in each tool call, and its result right after it.
func checkCalls(messages []Message) error {
	if len(messages) == 0 || messages[len(messages)-1].Role == "system" {
		return errors.New("the request has no message to reply to")
	}
	var open []string
	seen := map[string]bool{}
	for _, m := range messages {
		if m.Role == "tool" {
			index := slices.Index(open, m.CallID)
			if index < 0 {
				return fmt.Errorf("the result of %q has no call", m.CallID)
			}
			open = slices.Delete(open, index, index+1)
			continue
		}
		if len(open) > 0 {
			break
		}
		for _, call := range m.Calls {
			if seen[call.ID] {
				return fmt.Errorf("two calls have the id %q", call.ID)
			}
			if !json.Valid([]byte(call.Arguments)) {
				return fmt.Errorf("the arguments of %q are not JSON", call.ID)
			}
			seen[call.ID] = true
			open = append(open, call.ID)
		}
	}
	if len(open) > 0 {
		return fmt.Errorf("the call %q has no result", open[0])
	}
	return nil
}

// cutShort reports whether the model ran out of tokens within the arguments of a call.
func (m Message) cutShort() bool {
	return slices.ContainsFunc(m.Calls, func(call ToolCall) bool { return !json.Valid([]byte(call.Arguments)) })
}

func errorBody(text string) Doc {
	return Doc{"type": "error", "error": Doc{"type": "invalid_request_error", "message": text}}
}

func writeJSON(w http.ResponseWriter, status int, body Doc) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprint(w, JSON(body))
}

// toolDescription makes the tools a noticeable part of each request.
var toolDescription = "Looks up an article." + Words(40)

var toolSchema = Doc{"type": "object", "properties": Doc{"sku": Doc{"type": "string"}}}
