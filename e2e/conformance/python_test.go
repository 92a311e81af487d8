package conformance

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestPython has the Python packages openai and openai-agents work with the real server.
func TestPython(t *testing.T) {
	python := script.Python(t)
	server := script.NewServer(t)
	const key = "secret"
	require.NoError(t, server.Start(map[string]string{"FASTPACA_API_KEY": key}))
	cmd := exec.Command(python, "conversations.py")
	cmd.Env = append(os.Environ(), "FASTPACA_API_KEY="+key, "OPENAI_AGENTS_DISABLE_TRACING=1", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=.")
	cmd.Env = append(cmd.Env, server.Env()...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s conversations.py:\n%s", python, out)
	require.Equal(t, "all as expected\n", string(out))
}
