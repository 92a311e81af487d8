package gateway

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/convtest"
)

const (
	adminKey    = "the-key-of-the-store"
	upstreamKey = "the-key-of-the-provider"
	chat        = "/v1/chat/completions"
	messages    = "/v1/messages"
	responses   = "/v1/responses"
)

var protocols = []string{chat, messages, responses}

type doc = map[string]any

// call is a request that the upstream has got.
type call struct {
	*http.Request
	raw  []byte
	body doc
}

func (c *call) list() []any {
	if text, ok := c.body["input"].(string); ok {
		return []any{user(text)}
	}
	list, _ := c.body["messages"].([]any)
	input, _ := c.body["input"].([]any)
	return append(list, input...)
}

func (c *call) texts() []string { return texts(c.list()) }

// texts returns the text of each message.
func texts(list []any) []string {
	all := []string{}
	for _, m := range list {
		text, _ := m.(doc)["content"].(string)
		parts, _ := m.(doc)["content"].([]any)
		for _, p := range parts {
			piece, _ := p.(doc)["text"].(string)
			text += piece
		}
		all = append(all, text)
	}
	return all
}

// rig is a server with an upstream.
type rig struct {
	t      *testing.T
	server *script.Server
	url    string
	key    string
	*provider
}

// provider replies "re: " and the last message, unless a script is queued.
type provider struct {
	mu      sync.Mutex
	calls   []*call
	scripts []func(*reply)
	other   http.Handler // serves in its place
}

func newRig(t *testing.T, nodes int, settings ...string) *rig {
	t.Helper()
	g := &rig{t: t, server: script.NewCluster(t, nodes), key: adminKey, provider: &provider{}}
	t.Parallel()
	up := httptest.NewServer(http.HandlerFunc(g.serveUpstream))
	t.Cleanup(func() {
		up.CloseClientConnections()
		up.Close()
	})
	env := map[string]string{
		"FASTPACA_API_KEY": adminKey, "FASTPACA_TOKEN_SECRET": strings.Repeat("s", 32), "FASTPACA_CLUSTER_SECRET": strings.Repeat("c", 32),
		"FASTPACA_OPENAI_BASE_URL": up.URL + "/v1", "FASTPACA_OPENAI_API_KEY": upstreamKey,
		"FASTPACA_ANTHROPIC_BASE_URL": up.URL, "FASTPACA_ANTHROPIC_API_KEY": upstreamKey,
	}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		env[name] = value
	}
	require.NoError(t, g.server.Start(env))
	g.url = g.server.URL
	// The gateway needs the newest state machine version, which the nodes first agree on.
	for _, node := range g.server.URLs {
		require.Eventually(t, func() bool {
			rules, _ := g.on(node).do("GET", "/v1/cluster", nil).body["rules"].(doc)
			return rules != nil && rules["in_force"] == rules["newest"]
		}, time.Minute, 20*time.Millisecond)
	}
	return g
}

func (g *rig) on(node string) *rig { c := *g; c.url = node; return &c }
func (g *rig) as(key string) *rig  { c := *g; c.key = key; return &c }

// each runs a subtest for each protocol, with a context of its own.
func (g *rig) each(name string, test func(g *rig, path, id string)) {
	for _, path := range protocols {
		id := name + strings.ReplaceAll(path, "/", "-")
		g.t.Run(id, func(t *testing.T) { c := *g; c.t = t; test(&c, path, id) })
	}
}

func (g *rig) serveUpstream(w http.ResponseWriter, r *http.Request) {
	c := &call{Request: r}
	c.raw, _ = io.ReadAll(r.Body)
	if slices.Contains(protocols, r.URL.Path) {
		format := map[string]string{chat: "openai", messages: "anthropic", responses: "responses"}[r.URL.Path]
		err := json.Unmarshal(c.raw, &c.body)
		if err == nil {
			window, _ := json.Marshal(doc{"messages": c.list(), "system": c.body["system"]})
			err = convtest.Ready(format, string(window))
		}
		if err != nil || bytes.Count(c.raw, []byte(`"cache_control"`)) > 4 {
			g.t.Errorf("a provider would reject this request: %v\n%.3000s", err, c.raw)
		}
	}
	if strings.Contains(fmt.Sprint(r.Header, r.URL), adminKey) || !strings.Contains(fmt.Sprint(r.Header), upstreamKey) {
		g.t.Errorf("wrong credentials went upstream: %v", r.Header)
	}
	// The gateway's own lookups of a limit are no calls. Unlike a client, they set no Accept.
	if r.Method == http.MethodGet && r.Header.Get("Accept") == "" {
		http.NotFound(w, r)
		return
	}
	script := func(r *reply) { r.say("re: " + c.texts()[len(c.list())-1]) }
	g.mu.Lock()
	g.calls = append(g.calls, c)
	other := g.other
	if len(g.scripts) > 0 {
		script, g.scripts, other = g.scripts[0], g.scripts[1:], nil
	}
	g.mu.Unlock()
	if other != nil {
		r.Body = io.NopCloser(bytes.NewReader(c.raw))
		other.ServeHTTP(w, r)
		return
	}
	script(&reply{w: w, call: c})
}

func (p *provider) next(scripts ...func(*reply)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scripts = append(p.scripts, scripts...)
}

func (p *provider) last() *call {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls[len(p.calls)-1]
}

// pause queues a reply that streams "Half", and " and the rest" after resume. begun waits for the
// first part.
func (p *provider) pause() (begun, resume func()) {
	started, resumed := make(chan struct{}), make(chan struct{})
	p.next(func(r *reply) {
		r.delta("Half")
		close(started)
		select {
		case <-resumed:
			r.say(" and the rest")
		case <-r.Context().Done():
		}
	})
	return func() { <-started }, func() { close(resumed) }
}

// reply writes a response in the protocol of the request.
type reply struct {
	w http.ResponseWriter
	*call
	text  string
	usage int
	begun bool
}

func (r *reply) event(name string, data doc) {
	r.w.Header().Set("Content-Type", "text/event-stream")
	if name != "" {
		data["type"] = name
		fmt.Fprintf(r.w, "event: %s\n", name)
	}
	text, _ := json.Marshal(data)
	fmt.Fprintf(r.w, "data: %s\n\n", text)
	r.w.(http.Flusher).Flush()
}

func (r *reply) delta(text string) {
	first := !r.begun
	if r.text, r.begun = r.text+text, true; r.body["stream"] != true {
		return
	}
	switch r.URL.Path {
	case chat:
		r.event("", doc{"id": "c1", "choices": []doc{{"index": 0, "delta": doc{"role": "assistant", "content": text}}}})
	case messages:
		if first {
			r.event("message_start", doc{"message": doc{"role": "assistant", "content": []doc{}, "usage": doc{"input_tokens": r.usage}}})
			r.event("content_block_start", doc{"index": 0, "content_block": doc{"type": "text", "text": ""}})
		}
		r.event("content_block_delta", doc{"index": 0, "delta": doc{"type": "text_delta", "text": text}})
	case responses:
		if first {
			r.event("response.created", doc{"response": doc{"id": "resp_theirs", "status": "in_progress", "output": []doc{}}})
		}
		r.event("response.output_text.delta", doc{"delta": text})
	}
}

// say completes the reply with this text.
func (r *reply) say(text string) {
	r.delta(text)
	usage := doc{"prompt_tokens": r.usage, "input_tokens": r.usage}
	whole := map[string]doc{
		chat:     {"choices": []doc{{"message": assistant(r.text), "finish_reason": "stop"}}, "usage": usage, "extra": 1},
		messages: {"role": "assistant", "content": []doc{{"type": "text", "text": r.text}}, "usage": usage, "extra": 1},
		responses: {"id": "resp_theirs", "status": "completed", "instructions": r.body["instructions"], "usage": usage, "extra": 1,
			"output": []doc{{"type": "message", "role": "assistant", "content": []doc{{"type": "output_text", "text": r.text}}}}},
	}[r.URL.Path]
	if r.text == "" {
		whole["output"] = []doc{}
	}
	switch {
	case r.body["stream"] != true:
		r.w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(r.w).Encode(whole)
	case r.URL.Path == chat:
		r.event("", doc{"choices": []doc{{"index": 0, "delta": doc{}, "finish_reason": "stop"}}})
		if r.body["stream_options"] != nil {
			r.event("", doc{"choices": []doc{}, "usage": usage})
		}
		fmt.Fprint(r.w, "data: [DONE]\n\n")
	case r.URL.Path == messages:
		r.event("content_block_stop", doc{"index": 0})
		r.event("message_delta", doc{"delta": doc{"stop_reason": "end_turn"}, "usage": doc{"output_tokens": 1}})
		r.event("message_stop", doc{})
	default:
		r.event("response.completed", doc{"response": whole})
	}
}

func failWith(status int, body string, headers ...string) func(*reply) {
	return func(r *reply) {
		for i := 0; i < len(headers); i += 2 {
			r.w.Header().Set(headers[i], headers[i+1])
		}
		r.w.WriteHeader(status)
		fmt.Fprint(r.w, body)
	}
}

func user(text string) doc      { return doc{"role": "user", "content": text} }
func assistant(text string) doc { return doc{"role": "assistant", "content": text} }

// result is a response of the server.
type result struct {
	status int
	header http.Header
	text   string
	body   doc
	err    error
}

func (g *rig) open(ctx context.Context, method, path string, body any, headers ...string) (*http.Response, error) {
	var text []byte
	if raw, ok := body.(string); ok {
		text = []byte(raw)
	} else if body != nil {
		text, _ = json.Marshal(body)
	}
	r, _ := http.NewRequestWithContext(ctx, method, g.url+path, bytes.NewReader(text))
	if path == messages {
		r.Header.Set("X-Api-Key", g.key)
	} else {
		r.Header.Set("Authorization", "Bearer "+g.key)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return http.DefaultClient.Do(r)
}

func (g *rig) do(method, path string, body any, headers ...string) (res result) {
	response, err := g.open(context.Background(), method, path, body, headers...)
	if err != nil {
		return result{err: err}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	_ = json.Unmarshal(text, &res.body) // a stream is not JSON
	res.status, res.header, res.text, res.err = response.StatusCode, response.Header, string(text), err
	return res
}

func (g *rig) ok(method, path string, body any, headers ...string) result {
	g.t.Helper()
	res := g.do(method, path, body, headers...)
	require.NoError(g.t, res.err)
	require.Equal(g.t, 2, res.status/100, "%s %s: %d %s", method, path, res.status, res.text)
	return res
}

// request returns a request in which the user and the model take turns saying the texts.
func request(path string, more doc, said ...string) doc {
	var list []doc
	for i, text := range said {
		list = append(list, []func(string) doc{user, assistant}[i%2](text))
	}
	body := doc{"model": "m", "messages": list}
	if path == responses {
		body = doc{"model": "m", "input": list}
	}
	maps.Copy(body, more)
	return body
}

var streamed = doc{"stream": true}

func (g *rig) try(path, id string, more doc, said ...string) result {
	return g.do("POST", path, request(path, more, said...), "X-Fastpaca-Context", id)
}

func (g *rig) turn(path, id string, more doc, said ...string) result {
	g.t.Helper()
	return g.ok("POST", path, request(path, more, said...), "X-Fastpaca-Context", id)
}

// start begins a streamed turn, and reads until "Half". rest reads the rest.
func (g *rig) start(ctx context.Context, path, id string, said ...string) (header http.Header, rest func() (string, error)) {
	g.t.Helper()
	response, err := g.open(ctx, "POST", path, request(path, streamed, said...), "X-Fastpaca-Context", id)
	require.NoError(g.t, err)
	g.t.Cleanup(func() { response.Body.Close() })
	in := bufio.NewReader(response.Body)
	for line := ""; !strings.Contains(line, "Half"); {
		line, err = in.ReadString('\n')
		require.NoError(g.t, err, line)
	}
	return response.Header, func() (string, error) {
		text, err := io.ReadAll(in)
		return string(text), err
	}
}

func contextPath(id string) string { return "/v1/contexts/" + url.PathEscape(id) }

// history returns the texts of the live view, or nil if there is no such context.
func (g *rig) history(id string) []string {
	g.t.Helper()
	res := g.as(adminKey).do("GET", contextPath(id)+"/messages?view=live&limit=10000", nil)
	if res.status == http.StatusNotFound {
		return nil
	}
	require.Equal(g.t, 200, res.status, "%v %s", res.err, res.text)
	return texts(res.body["messages"].([]any))
}

func (g *rig) hasHistory(id string, want ...string) {
	g.t.Helper()
	require.Equal(g.t, strings.Join(want, " | "), strings.Join(g.history(id), " | "))
}

func (g *rig) eventually(condition func() bool) {
	g.t.Helper()
	for end := time.Now().Add(time.Minute); !condition(); time.Sleep(10 * time.Millisecond) {
		require.True(g.t, time.Now().Before(end), "the condition never held")
	}
}

// finalEvents tell a client that the reply is complete.
var finalEvents = map[string]string{chat: `"finish_reason":"stop"`, messages: "message_stop", responses: "response.completed"}
