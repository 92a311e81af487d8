package gateway

import (
	"bytes"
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
		if r.Method == http.MethodPost && r.Header.Get("X-Stainless-Retry-Count") == "0" {
			forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	g.T.Cleanup(proxy.Close)
	return proxy.URL
}

func TestSDKRetriesAreStoredOnce(t *testing.T) {
	dir := script.Install(t)
	g := newRig(t, 3, nil)
	g.useMock(dir)
	proxy := g.losingProxy()
	for _, way := range []string{"create", "stream"} {
		id, before := way, g.Count()
		g.run(t, dir, "node", "retries.js", proxy, id, way)
		history := g.OK("GET", contextPath(id)+"/messages?view=live", nil)
		want := []string{"question 3", "reply to question 3", "question 4", "found 4", "reply to question 4", "question 5", "reply to question 5"}
		require.Equal(t, want, regexp.MustCompile(`(reply to )?question \d+|found \d+`).FindAllString(history.Text, -1))
		require.Equal(t, []string{id}, g.Listed("prefix="+id), "there is no fork")
		require.Equal(t, 2+3, g.Count()-before, "only the turn that names the conversation calls the model again")
	}
}
