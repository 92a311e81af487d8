package gateway

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

const retryCount = "X-Stainless-Retry-Count"

func (p *provider) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.calls)
}

// losingProxy returns the URL of a proxy that takes the nodes in turn. It reads the response to the
// first attempt of each POST, and closes the client's connection instead of passing it on.
func (g *rig) losingProxy() string {
	var requests atomic.Int64
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		node, _ := url.Parse(g.server.URLs[int(requests.Add(1))%len(g.server.URLs)])
		r.SetURL(node)
	}}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// net/http closes r.Body when the response begins. A transport that still reads it cuts the response.
		body, _ := io.ReadAll(r.Body) // the transport rejects a part of a body
		r.Body = io.NopCloser(bytes.NewReader(body))
		if r.Method == http.MethodPost && r.Header.Get(retryCount) == "0" {
			forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	g.t.Cleanup(proxy.Close)
	return proxy.URL
}

func TestSDKRetriesAreStoredOnce(t *testing.T) {
	dir := script.Install(t)
	g := newRig(t, 3)
	g.useMock(dir)
	proxy := g.losingProxy()
	for _, way := range []string{"create", "stream"} {
		var before int
		id := g.underOneLeader(way, func(id string) {
			before = g.count()
			g.run(t, dir, "node", "retries.js", proxy, id, way)
		})
		history := g.ok("GET", contextPath(id)+"/messages?view=live", nil)
		want := []string{"question 3", "reply to question 3", "question 4", "found 4", "reply to question 4", "question 5", "reply to question 5"}
		require.Equal(t, want, regexp.MustCompile(`(reply to )?question \d+|found \d+`).FindAllString(history.text, -1))
		require.Equal(t, []string{id}, g.listed("prefix="+id), "there is no fork")
		require.Equal(t, 2+3, g.count()-before, "only the turn that names the conversation calls the model again")
	}
}

// attempt sends the input after a response as an SDK that has made so many earlier attempts.
func (g *rig) attempt(retries, previous, input string, headers ...string) (id, context string) {
	g.t.Helper()
	res := g.ok("POST", responses, doc{"previous_response_id": previous, "input": input, "instructions": "Be brief."}, append(headers, retryCount, retries)...)
	require.Equal(g.t, "Be brief.", res.body["instructions"])
	return res.body["id"].(string), res.header.Get("X-Fastpaca-Context")
}

func TestRetryGetsTheStoredResponse(t *testing.T) {
	g := newRig(t, 1)
	first, root := g.respond("", "a")
	// Equal first attempts are meant as regenerations, so all but one get a fork.
	var ids []string
	for range 3 {
		lost, storedIn := g.attempt("0", first, "b")
		calls := g.count()
		for _, retries := range []string{"1", "2"} {
			id, context := g.attempt(retries, first, "b")
			require.Equal(t, []string{lost, storedIn}, []string{id, context})
		}
		require.Equal(t, calls, g.count())
		g.hasHistory(storedIn, "a", "re: a", "b", "re: b")
		ids = append(ids, lost)
	}
	require.Len(t, g.listed("prefix="+root), 3)
	for _, id := range ids {
		g.respond(id, "c")
	}
	require.Len(t, g.listed("prefix="+root), 3, "each id works, in its own context")
}

func TestRetryGetsNoOtherResponse(t *testing.T) {
	g := newRig(t, 1)
	// Each case follows the response stored, and makes a retry whose first attempt has stored nothing.
	for name, retry := range map[string]func(first, stored string) (id, context string){
		"other input": func(first, _ string) (string, string) { return g.attempt("1", first, "c") },
		"other caller": func(first, _ string) (string, string) {
			return g.token(doc{"user": "ann"}).attempt("1", first, "b")
		},
		"other window": func(first, _ string) (string, string) {
			return g.attempt("1", first, "b", "X-Fastpaca-Window", "budget_tokens=5000")
		},
		"continued": func(first, stored string) (string, string) {
			g.respond(stored, "c")
			return g.attempt("1", first, "b")
		},
		"deleted": func(first, stored string) (string, string) {
			g.ok("DELETE", responses+"/"+stored, nil)
			return g.attempt("1", first, "b")
		},
		"regeneration after a rate limit": func(first, _ string) (string, string) {
			g.next(failWith(429, "{}"))
			require.Equal(t, 429, g.do("POST", responses, doc{"previous_response_id": first, "input": "b", "instructions": "Be brief."}).status)
			return g.attempt("1", first, "b")
		},
	} {
		g.ok("PUT", contextPath(name), doc{"metadata": doc{"user": "ann"}})
		first := g.ok("POST", responses, doc{"conversation": name, "input": "a"}).body["id"].(string)
		stored, _ := g.attempt("0", first, "b")
		id, context := retry(first, stored)
		require.NotEqual(t, stored, id, name)
		require.Len(t, g.history(context), 4, name)
	}

	// Two users may open their chats with the same word.
	opened := g.ok("POST", responses, doc{"input": "Hi."})
	again := g.ok("POST", responses, doc{"input": "Hi."}, retryCount, "1")
	require.NotEqual(t, opened.header.Get("X-Fastpaca-Context"), again.header.Get("X-Fastpaca-Context"))
}

func TestRetryOfAnUnfinishedStream(t *testing.T) {
	g := newRig(t, 1)
	for _, id := range []string{"finishes", "is-cut"} {
		first := g.ok("POST", responses, doc{"conversation": id, "input": "a"}).body["id"]
		body := doc{"previous_response_id": first, "input": "b", "stream": true}
		ctx, cut := context.WithCancel(t.Context())
		defer cut()
		_, resume := g.pause()
		attempt, err := g.open(ctx, "POST", responses, body)
		require.NoError(t, err)
		defer attempt.Body.Close()
		draft := contextPath(id) + "/drafts/" + attempt.Header.Get("X-Fastpaca-Draft")
		g.eventually(func() bool { return g.ok("GET", draft, nil).body["offset"] != 0.0 })

		begun := g.turnsBegun()
		retried := make(chan result, 1)
		go func() { retried <- g.do("POST", responses, body, retryCount, "1") }()
		g.eventually(func() bool { return g.turnsBegun() != begun })
		if id == "is-cut" {
			cut()
			res := <-retried
			g.hasHistory(res.header.Get("X-Fastpaca-Context"), "a", "re: a", "b", "re: b")
			g.hasHistory(id, "a", "re: a", "b", "Half") // its user may have stopped it, and have its id
			continue
		}
		resume()
		_, _ = io.Copy(io.Discard, attempt.Body)
		require.Contains(t, (<-retried).text, `"delta":"Half and the rest"`)
		require.Equal(t, []string{id}, g.listed("prefix="+id))
	}
}

// turnsBegun returns the line of the metrics that counts the turns which have reached the leader.
func (g *rig) turnsBegun() string {
	return regexp.MustCompile(`fastpaca_turn_phase_duration_seconds_count\{phase="gateway_begin"\} \d+`).FindString(g.ok("GET", "/metrics", nil).text)
}
