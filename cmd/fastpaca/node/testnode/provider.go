package testnode

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

// Call is a request that the provider has got.
type Call struct {
	*http.Request
	Raw    []byte
	Number int // counts from 1
	// Body decodes Raw, and Fields only splits it, which is faster. Each does so once.
	Body   func() Doc
	Fields func() jsonscan.Fields
}

// NewCall returns the call for a request with this body.
func NewCall(r *http.Request, raw []byte) *Call {
	c := &Call{Request: r, Raw: raw}
	c.Fields = sync.OnceValue(func() jsonscan.Fields { return jsonscan.ParseFields(raw) })
	c.Body = sync.OnceValue(func() (body Doc) {
		_ = json.Unmarshal(raw, &body) // not every route has JSON
		return body
	})
	return c
}

// List returns the messages or items.
func (c *Call) List() []any {
	if text, ok := c.Body()["input"].(string); ok {
		return []any{User(text)}
	}
	list, _ := c.Body()["messages"].([]any)
	input, _ := c.Body()["input"].([]any)
	return append(list, input...)
}

// Texts returns the text of each message.
func (c *Call) Texts() []string { return Texts(c.List()) }

// Interceptor sees a call before the provider does, and reports whether it has responded.
type Interceptor func(w http.ResponseWriter, r *http.Request, body []byte) bool

// Provider is a scripted upstream for all three protocols. The first of these serves a call: a
// script from Next, the Interceptor, the Model that the call names, and Default.
type Provider struct {
	// Default replies "re: " and the last message, unless a test replaces it before the first call.
	Default func(*Reply)
	// Lenient accepts messages that a hosted provider would reject. They fail the test otherwise.
	Lenient bool
	// Metadata has the responses to the node's lookups of a limit, by path. Those are no calls.
	Metadata sync.Map

	t           *testing.T
	mu          sync.Mutex
	count       int
	last        *Call
	scripts     []func(*Reply)
	interceptor Interceptor
	models      map[string]*Model
	stored      map[string]Doc // output items of models by id, unless their request had store:false
}

// NewProvider returns a provider without scripts.
func NewProvider(t *testing.T) *Provider {
	echo := func(r *Reply) { r.Say("re: " + r.Texts()[len(r.List())-1]) }
	return &Provider{Default: echo, t: t, models: map[string]*Model{}, stored: map[string]Doc{}}
}

// Settings returns the settings of a node with keys and with the provider at a URL, and then more.
func Settings(providerURL string, more map[string]string) map[string]string {
	settings := map[string]string{
		"FASTPACA_API_KEY": AdminKey, "FASTPACA_TOKEN_SECRET": strings.Repeat("s", 32), "FASTPACA_CLUSTER_SECRET": strings.Repeat("c", 32),
		"FASTPACA_OPENAI_BASE_URL": providerURL + "/v1", "FASTPACA_OPENAI_API_KEY": UpstreamKey,
		"FASTPACA_ANTHROPIC_BASE_URL": providerURL, "FASTPACA_ANTHROPIC_API_KEY": UpstreamKey,
	}
	maps.Copy(settings, more)
	return settings
}

// ServeHTTP implements http.Handler.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.Contains(fmt.Sprint(r.Header, r.URL), AdminKey) || !strings.Contains(fmt.Sprint(r.Header), UpstreamKey) {
		p.t.Errorf("wrong credentials went upstream: %v", r.Header)
	}
	// Unlike a client, the node's own lookups set no Accept.
	if r.Method == http.MethodGet && r.Header.Get("Accept") == "" {
		text, _ := p.Metadata.LoadOrStore(r.URL.Path, "{}")
		fmt.Fprint(w, text)
		return
	}
	raw, err := io.ReadAll(r.Body)
	if err != nil { // the node was killed
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(raw))
	reply := &Reply{Call: NewCall(r, raw), W: w}
	script, interceptor, model := p.admit(reply.Call)
	generates := slices.Contains(Paths, r.URL.Path)
	if generates && model == nil && !p.Lenient {
		p.checkMessages(reply.Call)
	}
	switch {
	case script != nil:
		script(reply)
	case interceptor != nil && interceptor(w, r, raw):
	case !generates:
		http.NotFound(w, r)
	case model != nil:
		p.serveModel(model, reply)
	default:
		p.Default(reply)
	}
}

// admit counts a call, and returns the ways to serve it. Each may be nil.
func (p *Provider) admit(c *Call) (script func(*Reply), _ Interceptor, _ *Model) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count++
	c.Number = p.count
	p.last = c
	if len(p.scripts) > 0 {
		script = p.scripts[0]
		p.scripts = p.scripts[1:]
	}
	return script, p.interceptor, p.models[c.Fields().Text("model")]
}

func (p *Provider) checkMessages(c *Call) {
	format := map[string]string{Chat: "openai", Messages: "anthropic", Responses: "responses"}[c.URL.Path]
	err := convtest.Ready(format, JSON(Doc{"messages": c.List(), "system": c.Body()["system"]}))
	if c.Body() == nil || err != nil || bytes.Count(c.Raw, []byte(`"cache_control"`)) > 4 {
		p.t.Errorf("a provider would reject this request: %v\n%.3000s", err, c.Raw)
	}
}

// Next queues scripts, each for one call.
func (p *Provider) Next(scripts ...func(*Reply)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scripts = append(p.scripts, scripts...)
}

// Intercept sets the Interceptor, or with nil removes it.
func (p *Provider) Intercept(interceptor Interceptor) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.interceptor = interceptor
}

// Last returns the newest call.
func (p *Provider) Last() *Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}

// Count returns the number of calls.
func (p *Provider) Count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.count
}
