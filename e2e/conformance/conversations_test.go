package conformance

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestConversations has the npm packages openai and @openai/agents work with the real server.
func TestConversations(t *testing.T) {
	dir, server := script.Install(t), script.NewServer(t)
	t.Parallel()
	const key = "secret"
	require.NoError(t, server.Start(map[string]string{"FASTPACA_API_KEY": key}))
	cmd := exec.Command("node", "conversations.js")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "FASTPACA_API_KEY="+key, "OPENAI_AGENTS_DISABLE_TRACING=1")
	cmd.Env = append(cmd.Env, server.Env()...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "node conversations.js:\n%s", out)
	require.Equal(t, "all as expected\n", string(out))
	require.NoError(t, server.Stop())
}
