package mcp

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

func TestOfficialClient(t *testing.T) {
	dir := script.Install(t)
	for _, client := range []string{"v1", "v2", "v2-2026-07-28"} {
		t.Run(client, func(t *testing.T) {
			server := script.NewCluster(t, 3)
			cmd := exec.CommandContext(t.Context(), "node", "tools.js", client)
			cmd.Dir = dir
			cmd.Env = append(os.Environ(), server.Env()...)
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "node tools.js:\n%s", out)
			require.Equal(t, "all as expected\n", string(out))
		})
	}
}
