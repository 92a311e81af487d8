package conformance

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestNodeSuites runs the suites of Node's test runner that need only a running server: real
// LangGraph graphs, the client's calls, and the data that the released adapters stored.
func TestNodeSuites(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	t.Parallel()
	require.NoError(t, server.Start(nil))
	fixture, err := filepath.Abs("testdata/adapters-0.2.json")
	require.NoError(t, err)
	for _, file := range []string{
		"langgraph/seeded.test.js", "langgraph/size.test.js", "langgraph/thread.test.js", "langgraph/purge.test.js",
		"langgraph/budget.test.js", "agents/budget.test.js", "client/calls.test.js", "client/turn.test.js",
		"client/formats.test.js", "released/load.test.js", "agents/window.test.js", "client/owner.test.js",
		"agents/resent.test.js", "client/for-owner.test.js", "langgraph/fork.test.js", "langgraph/old-files.test.js",
		"ai/old-files.test.js", "langgraph/cache.test.js", "ai/cache.test.js", "agents/cache.test.js", "client/json.test.js",
		"client/times.test.js",
		"langgraph/changes.test.js", "langgraph/delta.test.js", "langgraph/deep-agents.test.js",
	} {
		t.Run(file, func(t *testing.T) { t.Log(node(t, dir, append(server.Env(), "FIXTURE="+fixture), file)) })
	}
	// The savers of one client share threads, which would hide a fault in loading them.
	for _, file := range []string{"langgraph/seeded.test.js", "langgraph/thread.test.js", "langgraph/purge.test.js", "langgraph/fork.test.js"} {
		t.Run("no cache/"+file, func(t *testing.T) { t.Log(node(t, dir, append(server.Env(), "NO_CACHE=1"), file)) })
	}
}
