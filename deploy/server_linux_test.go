package deploy

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// startServer runs a server that will listen on what spec.Addr says, and returns once it is ready.
func startServer(t *testing.T, spec proc.Spec) *proc.Child {
	t.Helper()
	spec.Name = "fastpaca"
	spec.Log = filepath.Join(t.TempDir(), "log")
	server, err := proc.Start(spec)
	require.NoError(t, err)
	t.Cleanup(func() {
		if server.Alive() {
			server.Kill()
		}
		if t.Failed() {
			t.Logf("the server's log:\n%s", read(t, spec.Log))
		}
	})
	_, err = server.WaitReady(t.Context(), "/health/ready", time.Now(), time.Minute)
	require.NoError(t, err)
	return server
}

// request returns the body of the server's answer, which must be a success.
func request(t *testing.T, server *proc.Child, method, path, body string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+server.Addr.String()+path, strings.NewReader(body))
	require.NoError(t, err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, 2, resp.StatusCode/100, "%s %s: %s %s", method, path, resp.Status, answer)
	return string(answer)
}

const question = "Do you have the A-19 in stock?"

// converse creates the context "support", appends a message, and finds it in the window.
func converse(t *testing.T, server *proc.Child) {
	t.Helper()
	request(t, server, "PUT", "/v1/contexts/support", `{"token_budget":1000}`)
	request(t, server, "POST", "/v1/contexts/support/messages", `{"message":{"role":"user","parts":[{"type":"text","text":"`+question+`"}]}}`)
	remembers(t, server)
}

// remembers finds the message of converse in the window.
func remembers(t *testing.T, server *proc.Child) {
	t.Helper()
	require.Contains(t, request(t, server, "GET", "/v1/contexts/support/context", ""), question)
}
