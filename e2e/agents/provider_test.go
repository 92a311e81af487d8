package agents

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
)

type doc = map[string]any

// message is a message of any protocol.
type message struct {
	role   string // system, user, assistant or tool
	text   string
	calls  []toolCall
	callID string // the call that a tool message is the result of
	items  []any  // the output items of a reply in Responses, which a client resends
}

type toolCall struct{ id, name, arguments string }

// content returns all of a message that a model reads.
func (m message) content() string {
	text := m.text
	for _, call := range m.calls {
		text += " " + call.name + call.arguments
	}
	return text
}

func contentOf(messages []message) string {
	var all strings.Builder
	for _, m := range messages {
		all.WriteString(m.content() + "\n")
	}
	return all.String()
}

// protocol translates between messages and the JSON of one API, for the mock and for its clients.
type protocol struct {
	name, path string
	// encode returns the fields of a request that hold the history and the tools.
	encode func(history []message, tools []string) doc
	// decode returns the messages of a request. stored has the items that the provider has kept.
	decode func(body doc, stored map[string]doc) ([]message, error)
	// reply returns the response to an accepted request, whole and as the events of a stream.
	reply func(x *exchange) (whole doc, events []doc)
	// tooLong returns the provider's error for a request above the model's limit.
	tooLong func(tokens, limit int) doc
	// lastEvent is part of every complete stream.
	lastEvent string
}

var protocols = []*protocol{chat, anthropic, responses}

// exchange is a request that the provider has received, and its outcome.
type exchange struct {
	id       string
	body     doc
	messages []message
	tokens   int
	err      error // the reason for a rejection
	reply    message
}

// toolNames returns the names of the functions that the request offers.
func (x *exchange) toolNames() (names []string) {
	for _, tool := range docs(x.body["tools"]) {
		function, nested := tool["function"].(doc)
		if nested {
			tool = function
		}
		names = append(names, str(tool["name"]))
	}
	return names
}

var errTooLong = errors.New("the context limit is exceeded")

// wording is an error for a request that is too long. Its text may have LIMIT and TOKENS.
type wording struct {
	status int
	text   string
}

// isUnknown reports whether the manual lets the gateway miss the limit in such an error.
func (w wording) isUnknown() bool { return w.status != 0 && w.status != http.StatusTooManyRequests }

var wordings = []wording{
	{},
	{http.StatusBadRequest, "This model's maximum prompt length is LIMIT but the request contains TOKENS tokens."},
	{http.StatusBadRequest, "Range of input length should be [1, LIMIT]"},
	{http.StatusRequestEntityTooLarge, "Request Entity Too Large"},
	{http.StatusUnprocessableEntity, "Input validation error"},
	{http.StatusTooManyRequests, "Request too large for m on tokens per min (TPM): Limit LIMIT, Requested TOKENS."},
}

// model is one model of the provider.
type model struct {
	limit  int // of the request and the reserved reply together
	answer func(x *exchange) message
	// wording replaces the protocol's error for a request that is too long, unless it is zero.
	wording wording

	mu        sync.Mutex
	exchanges []*exchange
}

// take returns the requests since the last call.
func (m *model) take() []*exchange {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.exchanges
	m.exchanges = nil
	return taken
}

// provider is a strict mock of all three APIs. It rejects a request that is too long, that has a
// tool call without its result or the reverse, or whose tool arguments are not JSON.
type provider struct {
	mu       sync.Mutex
	models   map[string]*model
	stored   map[string]doc // output items by id, unless their request had store:false
	requests int
}

func (p *provider) add(name string, limit int, answer func(*exchange) message) *model {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.models[name] = &model{limit: limit, answer: answer}
	return p.models[name]
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := &exchange{}
	index := slices.IndexFunc(protocols, func(api *protocol) bool { return api.path == r.URL.Path })
	if index < 0 || json.NewDecoder(r.Body).Decode(&x.body) != nil {
		writeJSON(w, http.StatusNotFound, errorBody("no such route"))
		return
	}
	api := protocols[index]

	p.mu.Lock()
	p.requests++
	x.id = fmt.Sprintf("%024d", p.requests)
	m := p.models[str(x.body["model"])]
	x.messages, x.err = api.decode(x.body, p.stored)
	p.mu.Unlock()
	if m == nil {
		writeJSON(w, http.StatusNotFound, errorBody("no such model"))
		return
	}

	x.tokens = countTokens(x)
	if x.err == nil {
		x.err = checkCalls(x.messages)
	}
	if x.err == nil && x.tokens+reservedTokens(x.body) > m.limit {
		x.err = errTooLong
	}
	m.mu.Lock()
	if x.err == nil {
		x.reply = m.answer(x)
	}
	m.exchanges = append(m.exchanges, x)
	m.mu.Unlock()

	switch {
	case errors.Is(x.err, errTooLong) && m.wording.status != 0:
		numbers := strings.NewReplacer("LIMIT", fmt.Sprint(m.limit), "TOKENS", fmt.Sprint(x.tokens+reservedTokens(x.body)))
		writeJSON(w, m.wording.status, errorBody(numbers.Replace(m.wording.text)))
	case errors.Is(x.err, errTooLong):
		writeJSON(w, http.StatusBadRequest, api.tooLong(x.tokens+reservedTokens(x.body), m.limit))
	case x.err != nil:
		writeJSON(w, http.StatusBadRequest, errorBody(x.err.Error()))
	default:
		p.respond(w, api, x)
	}
}

func (p *provider) respond(w http.ResponseWriter, api *protocol, x *exchange) {
	whole, events := api.reply(x)
	if x.body["store"] != false {
		p.mu.Lock()
		for _, item := range docs(whole["output"]) {
			p.stored[str(item["id"])] = item
		}
		p.mu.Unlock()
	}
	if x.body["stream"] != true {
		writeJSON(w, http.StatusOK, whole)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	for _, event := range events {
		if event["type"] != nil {
			fmt.Fprintf(w, "event: %s\n", event["type"])
		}
		fmt.Fprintf(w, "data: %s\n\n", jsonText(event))
	}
	if api == chat {
		fmt.Fprint(w, "data: [DONE]\n\n")
	}
}

// countTokens is the provider's tokenizer. Like a real one, it differs from the store's estimate.
func countTokens(x *exchange) int {
	const bytesPerToken, tokensPerMessage = 4, 4
	size := len(contentOf(x.messages)) + len(jsonText(x.body["tools"]))
	return size/bytesPerToken + len(x.messages)*tokensPerMessage
}

// reservedTokens returns the room that a request demands for its reply.
func reservedTokens(body doc) int {
	for _, name := range []string{"max_tokens", "max_completion_tokens", "max_output_tokens"} {
		if tokens, ok := body[name].(float64); ok {
			return int(tokens)
		}
	}
	return 0
}

// checkCalls requires valid arguments in each tool call, and its result right after it.
func checkCalls(messages []message) error {
	if len(messages) == 0 || messages[len(messages)-1].role == "system" {
		return errors.New("the request has no message to reply to")
	}
	var open []string
	seen := map[string]bool{}
	for _, m := range messages {
		if m.role == "tool" {
			index := slices.Index(open, m.callID)
			if index < 0 {
				return fmt.Errorf("the result of %q has no call", m.callID)
			}
			open = slices.Delete(open, index, index+1)
			continue
		}
		if len(open) > 0 {
			break
		}
		for _, call := range m.calls {
			if seen[call.id] {
				return fmt.Errorf("two calls have the id %q", call.id)
			}
			if !json.Valid([]byte(call.arguments)) {
				return fmt.Errorf("the arguments of %q are not JSON", call.id)
			}
			seen[call.id] = true
			open = append(open, call.id)
		}
	}
	if len(open) > 0 {
		return fmt.Errorf("the call %q has no result", open[0])
	}
	return nil
}

// cutShort reports whether the model ran out of tokens within the arguments of a call.
func (m message) cutShort() bool {
	return slices.ContainsFunc(m.calls, func(call toolCall) bool { return !json.Valid([]byte(call.arguments)) })
}

func errorBody(text string) doc {
	return doc{"type": "error", "error": doc{"type": "invalid_request_error", "message": text}}
}

func writeJSON(w http.ResponseWriter, status int, body doc) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprint(w, jsonText(body))
}

func jsonText(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func str(value any) string {
	text, _ := value.(string)
	return text
}

// docs returns the objects of a JSON array.
func docs(value any) []doc {
	objects, _ := value.([]doc)
	list, _ := value.([]any)
	for _, element := range list {
		if object, ok := element.(doc); ok {
			objects = append(objects, object)
		}
	}
	return objects
}

// textOf returns the text of content, which is a string or a list of parts.
func textOf(content any) string {
	text := str(content)
	for _, part := range docs(content) {
		text += str(part["text"])
	}
	return text
}

// with returns a copy of object with more fields.
func with(object, fields doc) doc {
	result := maps.Clone(object)
	maps.Copy(result, fields)
	return result
}

// words returns text of about n tokens.
func words(n int) string { return strings.Repeat(" word", n) }

// toolDescription makes the tools a noticeable part of each request.
var toolDescription = "Looks up an article." + words(40)

var toolSchema = doc{"type": "object", "properties": doc{"sku": doc{"type": "string"}}}
