package testnode

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// The keys in Settings.
const (
	AdminKey    = "the-key-of-the-store"
	UpstreamKey = "the-key-of-the-provider"
)

// pollEvery is long, because fake time is free and each request is not.
const pollEvery = 250 * time.Millisecond

// Rig is a test's view of a node from both sides: as its client, and as its provider.
type Rig struct {
	*Provider
	T   *testing.T
	URL string
	Key string // none is sent if it is empty
}

// Result is a response of the node.
type Result struct {
	Status int
	Header http.Header
	Text   string
	Err    error
}

// Body decodes the response. It returns nil for a stream.
func (r Result) Body() (body Doc) {
	_ = json.Unmarshal([]byte(r.Text), &body)
	return body
}

// Fields is Body for a large response.
func (r Result) Fields() jsonscan.Fields { return jsonscan.ParseFields([]byte(r.Text)) }

// Open sends a request. A body that is a string is sent as it is, and headers are pairs.
func (g *Rig) Open(ctx context.Context, method, path string, body any, headers ...string) (*http.Response, error) {
	var text []byte
	if raw, ok := body.(string); ok {
		text = []byte(raw)
	} else if body != nil {
		text, _ = json.Marshal(body)
	}
	r, _ := http.NewRequestWithContext(ctx, method, g.URL+path, bytes.NewReader(text))
	switch {
	case g.Key == "":
	case path == Messages:
		r.Header.Set("X-Api-Key", g.Key)
	default:
		r.Header.Set("Authorization", "Bearer "+g.Key)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	time.Sleep(time.Millisecond) // in fake time, contexts would get equal timestamps
	return http.DefaultClient.Do(r)
}

// Do is Open, and reads the whole response.
func (g *Rig) Do(method, path string, body any, headers ...string) Result {
	response, err := g.Open(context.Background(), method, path, body, headers...)
	if err != nil {
		return Result{Err: err}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return Result{response.StatusCode, response.Header, string(text), err}
}

// OK is Do for a request that must succeed.
func (g *Rig) OK(method, path string, body any, headers ...string) Result {
	g.T.Helper()
	res := g.Do(method, path, body, headers...)
	require.NoError(g.T, res.Err)
	require.Equal(g.T, 2, res.Status/100, "%s %s: %d %.1000s", method, path, res.Status, res.Text)
	return res
}

// ContextPath returns the path of a context.
func ContextPath(id string) string { return "/v1/contexts/" + url.PathEscape(id) }

// History returns the texts of the live view, or nil if there is no such context.
func (g *Rig) History(id string) []string {
	g.T.Helper()
	admin := *g
	admin.Key = AdminKey
	res := admin.Do("GET", ContextPath(id)+"/messages?view=live&limit=10000", nil)
	if res.Status == http.StatusNotFound {
		return nil
	}
	require.Equal(g.T, 200, res.Status, "%v %s", res.Err, res.Text)
	return Texts(res.Body()["messages"].([]any))
}

// Eventually waits for a condition.
func (g *Rig) Eventually(condition func() bool) {
	g.T.Helper()
	for end := time.Now().Add(2 * time.Minute); !condition(); time.Sleep(pollEvery) {
		require.True(g.T, time.Now().Before(end), "the condition never held")
	}
}

// Listed returns the ids of the contexts that match a query.
func (g *Rig) Listed(query string) (ids []string) {
	for _, c := range docs(g.OK("GET", "/v1/contexts?limit=1000&"+query, nil).Body()["contexts"]) {
		ids = append(ids, str(c["id"]))
	}
	return ids
}

// Live returns the conversation as its user sees it.
func (g *Rig) Live(id string) []Doc {
	return docs(g.OK("GET", ContextPath(id)+"/messages?limit=10000&view=live", nil).Body()["messages"])
}

// Log returns all messages of a context, also replaced ones.
func (g *Rig) Log(id string) []Doc {
	return docs(g.OK("GET", ContextPath(id)+"/messages?limit=10000", nil).Body()["messages"])
}

// Logs returns all messages of the contexts whose ids have a prefix, such as a chat and its forks.
func (g *Rig) Logs(prefix string) (messages []Doc) {
	for _, id := range g.Listed("prefix=" + url.QueryEscape(prefix)) {
		messages = append(messages, g.Log(id)...)
	}
	return messages
}

// Attach is New for nodes that are processes. start starts them, and the provider listens on loopback.
func Attach(t *testing.T, urls []string, start func(settings map[string]string, which ...int) error, settings map[string]string) *Rig {
	provider := NewProvider(t)
	up := httptest.NewServer(provider)
	t.Cleanup(func() {
		up.CloseClientConnections()
		up.Close()
	})
	require.NoError(t, start(Settings(up.URL, settings)))
	g := &Rig{Provider: provider, T: t, URL: urls[0], Key: AdminKey}
	g.AwaitSettled(urls...)
	return g
}
