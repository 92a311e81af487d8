package agents

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

const apiKey = "the-key-of-the-store"

// rig is a node whose upstream is the mock provider.
type rig struct {
	provider    *provider
	providerURL string
	url         string
	server      *script.Server
}

// newRig starts a node with no settings but its key, its upstream and these.
func newRig(t *testing.T, settings map[string]string) *rig {
	t.Helper()
	server := script.NewServer(t)
	g := &rig{provider: &provider{models: map[string]*model{}, stored: map[string]doc{}}, url: server.URL, server: server}
	upstream := httptest.NewServer(g.provider)
	t.Cleanup(upstream.Close)
	g.providerURL = upstream.URL

	env := map[string]string{
		"FASTPACA_API_KEY":            apiKey,
		"FASTPACA_OPENAI_BASE_URL":    upstream.URL + "/v1",
		"FASTPACA_ANTHROPIC_BASE_URL": upstream.URL,
	}
	maps.Copy(env, settings)
	require.NoError(t, server.Start(env))

	// The gateway needs the newest state machine version, which a new node first has to activate.
	require.Eventually(t, func() bool {
		rules, _ := g.call(t, "GET", "/v1/cluster")["rules"].(doc)
		return rules != nil && rules["in_force"] == rules["newest"]
	}, time.Minute, 20*time.Millisecond)
	return g
}

// restart kills the node and starts it again, so that it has only what is in its files.
func (g *rig) restart(t *testing.T) {
	t.Helper()
	g.server.Kill()
	require.NoError(t, g.server.Start(nil))
	// The client would not repeat a POST on a connection that the old process has closed.
	http.DefaultClient.CloseIdleConnections()
}

// run runs a command of the binary against the node.
func (g *rig) run(t *testing.T, args ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), g.server.Binary(), append(args, "--addr", g.url)...)
	command.Env = []string{"FASTPACA_API_KEY=" + apiKey}
	output, err := command.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// send makes a request, and returns the response and its body.
func send(t *testing.T, method, address, body string, headers map[string]string) (*http.Response, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, address, strings.NewReader(body))
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+apiKey)
	request.Header.Set("Content-Type", "application/json")
	for name, value := range headers {
		request.Header.Set(name, value)
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response, string(text)
}

// call makes a request to the store that must succeed.
func (g *rig) call(t *testing.T, method, path string) (body doc) {
	t.Helper()
	response, text := send(t, method, g.url+path, "", nil)
	require.Less(t, response.StatusCode, 300, "%s %s: %s", method, path, text)
	require.NoError(t, json.Unmarshal([]byte(text), &body))
	return body
}

func contextPath(id string) string { return "/v1/contexts/" + url.PathEscape(id) }

// contexts returns the ids with a prefix. The id of a linked context begins with its parent's.
func (g *rig) contexts(t *testing.T, prefix string) (ids []string) {
	t.Helper()
	for _, context := range docs(g.call(t, "GET", "/v1/contexts?limit=1000&prefix="+url.QueryEscape(prefix))["contexts"]) {
		ids = append(ids, str(context["id"]))
	}
	return ids
}

// liveView returns the conversation as its user sees it.
func (g *rig) liveView(t *testing.T, id string) []doc {
	t.Helper()
	return docs(g.call(t, "GET", contextPath(id)+"/messages?limit=10000&view=live")["messages"])
}

// log returns all messages of a context, also replaced ones.
func (g *rig) log(t *testing.T, id string) []doc {
	t.Helper()
	return docs(g.call(t, "GET", contextPath(id)+"/messages?limit=10000")["messages"])
}

// logs returns all messages of the contexts whose ids have a prefix.
func (g *rig) logs(t *testing.T, prefix string) (messages []doc) {
	t.Helper()
	for _, id := range g.contexts(t, prefix) {
		messages = append(messages, g.log(t, id)...)
	}
	return messages
}

// purge purges those of a context's messages that contain text, and returns their number.
func (g *rig) purge(t *testing.T, id string, messages []doc, text string) (purged int) {
	t.Helper()
	for _, m := range messages {
		if strings.Contains(jsonText(m), text) {
			g.call(t, "POST", fmt.Sprintf("%s/messages/purge?seq=%v", contextPath(id), m["seq"]))
			purged++
		}
	}
	return purged
}
