package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestAdapters has frameworks keep their state in the server as they do in memory.
func TestAdapters(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	t.Parallel() // not before: the installation writes files that others read
	require.NoError(t, server.Start(nil))
	env := append(server.Env(), "OPENAI_AGENTS_DISABLE_TRACING=1")
	for _, program := range []string{"langchain.js", "openai-agents.js", "readme.js"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, allAsExpected, node(t, dir, env, program))
		})
	}
	t.Run("claude.js", func(t *testing.T) {
		t.Parallel()
		installClaude(t, dir, "--omit=optional")
		node(t, dir, nil, "node_modules/typescript7/bin/tsc", "--strict", "--skipLibCheck", "--noEmit",
			"--target", "es2025", "--module", "nodenext", "claude/check.ts")
		cluster := script.NewCluster(t, 3)
		require.NoError(t, cluster.Start(nil))
		require.Equal(t, allAsExpected, node(t, dir, cluster.Env(), "claude.js"))
	})
}

// TestAdaptersSurviveKills kills nodes while each adapter works: nothing is lost, nothing doubled.
func TestAdaptersSurviveKills(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d nodes", nodes), func(t *testing.T) {
			server := script.NewCluster(t, nodes)
			require.Equal(t, allAsExpected, node(t, dir, server.Env(), "kills.js"))
		})
	}
}

// installClaude adds the Claude Agent SDK to the packages in dir. It is not open source, so it is
// installed for its tests alone, by a lock file of its own. optional is npm's flag for the large
// program that the SDK starts for a session.
func installClaude(t *testing.T, dir, optional string) {
	t.Helper()
	if os.Getenv("FASTPACA_TEST_NO_CLAUDE") != "" {
		t.Skip("FASTPACA_TEST_NO_CLAUDE is set: the adapter for the Claude Agent SDK IS NOT TESTED")
	}
	own := filepath.Join(dir, "claude")
	require.NoError(t, os.MkdirAll(own, 0o755))
	for _, name := range []string{"package.json", "package-lock.json", "check.ts"} {
		b, err := os.ReadFile("claude/" + name)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(own, name), b, 0o644))
	}
	cmd := exec.Command("npm", "ci", optional, "--prefer-offline", "--legacy-peer-deps", "--ignore-scripts", "--no-audit", "--no-fund")
	cmd.Dir = own
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "npm ci in %s; set FASTPACA_TEST_NO_CLAUDE=1 to leave this test out:\n%s", own, out)
	// Only this package is linked: other tests need the SDK that is in the same scope.
	link := filepath.Join(dir, "node_modules/@anthropic-ai/claude-agent-sdk")
	require.NoError(t, os.RemoveAll(link))
	require.NoError(t, os.Symlink("../../claude/node_modules/@anthropic-ai/claude-agent-sdk", link))
}
