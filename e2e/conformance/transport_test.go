package conformance

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/e2e/transport"
)

// TestClientTransport runs the transport cases that all clients share.
func TestClientTransport(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	transport.Run(t, slices.Concat([]string{"node"}, shortLived, []string{filepath.Join(dir, "transport.js"), "global"})...)
}

// TestNodeFetchTransport runs them with nodeFetch, which ignores HTTP_PROXY as the global fetch does.
func TestNodeFetchTransport(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	transport.RunWithoutProxies(t, slices.Concat([]string{"node"}, shortLived, []string{filepath.Join(dir, "transport.js"), "node"})...)
}

// TestNodeFetch has streams, aborts and unusual requests, and compares nodeFetch with the global fetch.
func TestNodeFetch(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	require.NoError(t, server.Start(nil))
	node(t, dir, server.Env(), "client/node-fetch.test.js")
}
