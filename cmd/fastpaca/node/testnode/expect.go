package testnode

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// WithNode is Run for a test that needs one node.
func WithNode(t *testing.T, settings map[string]string, test func(t *testing.T, node *Cluster)) {
	Run(t, func(t *testing.T, network *memnet.Network) { test(t, New(t, network, 1, settings)) })
}

// Want is Do for a request that must get a status, and JSON or no body. It returns that body.
func (g *Rig) Want(status int, method, path string, body any, headers ...string) string {
	g.T.Helper()
	res := g.Do(method, path, body, append([]string{"Content-Type", "application/json"}, headers...)...)
	require.NoError(g.T, res.Err)
	require.Equal(g.T, status, res.Status, "%s %s: %.1000s", method, path, res.Text)
	if res.Text != "" {
		require.Equal(g.T, "application/json", res.Header.Get("Content-Type"))
		require.True(g.T, json.Valid([]byte(res.Text)), res.Text)
	}
	return res.Text
}

// Rejected is Want for an error in the native format.
func (g *Rig) Rejected(status int, code, method, path string, body any) {
	g.T.Helper()
	e := jsonscan.ParseFields([]byte(g.Want(status, method, path, body)))
	require.Equal(g.T, code, e.Text("error"), "%s %s %v", method, path, body)
	require.NotEmpty(g.T, e.Text("message"))
}
