package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"
)

// waysIn returns the ways in which an application gets its requests from our server.
func waysIn(p *billedProvider) []billedWay {
	format := func(query string) billedWay {
		return billedWay{"Fastpaca: format=" + p.protocol.format + query, func(r *billRun, chat *timedChat) ([]billedRequest, error) {
			return r.throughFormat(chat, query)
		}}
	}
	gateway := func(protocol *modelAPI) billedWay {
		return billedWay{"Fastpaca: gateway, " + protocol.path, func(r *billRun, chat *timedChat) ([]billedRequest, error) {
			return r.throughGateway(chat, protocol)
		}}
	}
	// The adapters name the model too.
	return []billedWay{format(""), format("&model=" + p.model), gateway(p.protocol), gateway(chatAPI)}
}

// billRun sends the chats of a set through one server.
type billRun struct {
	b        *bench
	s        *server
	provider *billedProvider
	model    *replayedModel
	counted  map[block]*countedBlock
	ids      int // numbers contexts and blocks
}

// startBillRun starts a node and its provider.
func (b *bench) startBillRun(provider *billedProvider) (*billRun, error) {
	model := &replayedModel{}
	model.Server = httptest.NewServer(model)
	s, err := b.startOurs("", "FASTPACA_OPENAI_BASE_URL="+model.URL+"/v1", "FASTPACA_ANTHROPIC_BASE_URL="+model.URL)
	if err != nil {
		model.Close()
		return nil, err
	}
	return &billRun{b: b, s: s, provider: provider, model: model, counted: map[block]*countedBlock{}}, nil
}

func (r *billRun) close() {
	r.b.stop(r.s)
	r.model.Close()
}

func (r *billRun) nextID() int {
	r.ids++
	return r.ids
}

// create returns the path of a new context that counts in the provider's tokens.
func (r *billRun) create(settings recordedMessage) (string, error) {
	path := contextPath(contextID("bill", r.nextID()))
	settings["token_estimator"] = r.provider.estimator
	_, err := r.b.call(r.s, http.MethodPut, path, []byte(jsonText(settings)), http.StatusCreated)
	return path, err
}

// count has the server count the blocks that are new. Our rows and the rivals use the same counts.
func (r *billRun) count(blocks []block) error {
	var added []*countedBlock
	for _, b := range blocks {
		if r.counted[b] == nil {
			r.counted[b] = r.newBlock(b, 0)
			added = append(added, r.counted[b])
		}
	}
	store := &replayStore{b: r.b, s: r.s}
	for batch := range slices.Chunk(added, countedAtOnce) {
		path, err := r.create(recordedMessage{"policy": "manual"})
		if err != nil {
			return err
		}
		var messages []recordedMessage
		for _, b := range batch {
			messages = append(messages, r.provider.protocol.messages([]block{b.block})...)
		}
		tokens, err := store.countIn(path, messages)
		if err != nil {
			return err
		}
		for i, b := range batch {
			b.tokens = tokens[i]
		}
	}
	return nil
}

func (r *billRun) newBlock(b block, tokens int) *countedBlock {
	return &countedBlock{block: b, number: r.nextID(), tokens: tokens, readable: b.values()}
}

// throughFormat imports each message with its recorded time, and reads a window for each call.
func (r *billRun) throughFormat(chat *timedChat, query string) (requests []billedRequest, _ error) {
	path, err := r.create(recordedMessage{})
	if err != nil {
		return nil, err
	}
	reader := newRequestReader(r)
	protocol := r.provider.protocol
	sent, seq := 0, 0
	for _, call := range chat.calls {
		var messages []recordedMessage
		for _, run := range runsOfRoles(chat.blocks[sent:call.at]) {
			for _, m := range protocol.messages(withoutTimes(run)) {
				seq++
				m["seq"] = seq
				m["inserted_at"] = run[len(run)-1].at.UTC().Format(time.RFC3339Nano)
				messages = append(messages, m)
			}
		}
		sent = call.at
		body := jsonText(recordedMessage{"messages": messages})
		if _, err := r.b.call(r.s, http.MethodPost, path+"/messages?import=true", []byte(body), http.StatusCreated); err != nil {
			return nil, err
		}
		window, err := r.b.call(r.s, http.MethodGet, path+"/context?format="+protocol.format+query, nil, http.StatusOK)
		if err != nil {
			return nil, err
		}
		request, err := reader.read(window)
		if err != nil {
			return nil, err
		}
		requests = append(requests, request)
	}
	return requests, nil
}

// throughGateway sends the system prompt and the new messages of each call.
func (r *billRun) throughGateway(chat *timedChat, protocol *modelAPI) (requests []billedRequest, _ error) {
	id := contextID("bill", r.nextID())
	reader := newRequestReader(r)
	prompt := protocol.messages(withoutTimes(chat.blocks[:chat.lead]))
	sent := chat.lead
	for n, call := range chat.calls {
		if pause := call.time.Sub(chat.calls[max(n-1, 0)].time); pause >= shownPause {
			var err error
			if id, err = r.afterPause(id, pause); err != nil {
				return nil, err
			}
		}
		headers := []string{"X-Fastpaca-Context", id, "X-Fastpaca-History", "append"}
		body := protocol.request(prompt, protocol.messages(withoutTimes(chat.blocks[sent:call.at])))
		body["model"] = r.provider.model
		sent = call.end
		r.model.expect(protocol.response(fmt.Sprint(r.nextID()), withoutTimes(chat.blocks[call.at:call.end])))
		if _, err := r.b.call(r.s, http.MethodPost, protocol.path, []byte(jsonText(body)), http.StatusOK, headers...); err != nil {
			return nil, err
		}
		request, err := reader.read(r.model.received())
		if err != nil {
			return nil, err
		}
		requests = append(requests, request)
	}
	return requests, nil
}

// replayedModel is a provider that gives the recorded reply, and keeps the last request.
type replayedModel struct {
	*httptest.Server
	mu       sync.Mutex
	response string
	request  []byte
}

func (m *replayedModel) expect(response recordedMessage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.response = jsonText(response)
	m.request = nil
}

func (m *replayedModel) received() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.request
}

func (m *replayedModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet { // it states no limit
		http.NotFound(w, r)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.request, _ = io.ReadAll(r.Body) // a partial body is no JSON, which fails the run
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, m.response)
}

// requestReader turns the requests or windows of one chat into counted blocks.
type requestReader struct {
	run    *billRun
	parsed map[string][]sentBlock // by the JSON of a message, since most recur in the next request
}

func newRequestReader(r *billRun) *requestReader { return &requestReader{r, map[string][]sentBlock{}} }

func (p *requestReader) read(body []byte) (request billedRequest, _ error) {
	var fields struct {
		System, Instructions json.RawMessage
		Messages, Input      []json.RawMessage
		Control              json.RawMessage `json:"cache_control"`
		Options              json.RawMessage `json:"prompt_cache_options"`
	}
	if err := json.Unmarshal(body, &fields); err != nil {
		return request, fmt.Errorf("reading the provider's request: %w", err)
	}
	request.control, request.options = fields.Control, fields.Options
	var prompt []json.RawMessage
	for _, content := range []json.RawMessage{fields.System, fields.Instructions} {
		if content != nil {
			prompt = append(prompt, fmt.Appendf(nil, `{"role":"system","content":%s}`, content))
		}
	}
	for _, message := range slices.Concat(prompt, fields.Messages, fields.Input) {
		blocks, err := p.blocksOf(message)
		if err != nil {
			return request, err
		}
		request.blocks = append(request.blocks, blocks...)
	}
	return request, nil
}

func (p *requestReader) blocksOf(message []byte) ([]sentBlock, error) {
	if blocks, isParsed := p.parsed[string(message)]; isParsed {
		return blocks, nil
	}
	var m recordedMessage
	if err := json.Unmarshal(message, &m); err != nil {
		return nil, err
	}
	var blocks []sentBlock
	for _, b := range readBlocks(m) {
		// The server also writes blocks of its own, such as a note on omitted messages.
		if err := p.run.count([]block{b.block}); err != nil {
			return nil, err
		}
		blocks = append(blocks, sentBlock{p.run.counted[b.block], b.mark})
	}
	p.parsed[string(message)] = blocks
	return blocks, nil
}
