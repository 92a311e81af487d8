package conformance

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestDrafts has the npm package ai resume an answer from the real server.
func TestDrafts(t *testing.T) {
	dir, server := script.Install(t), script.NewServer(t)
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), "node", "drafts.js")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), server.Env()...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "node drafts.js:\n%s", out)
	require.Equal(t, "all as expected\n", string(out))
}
