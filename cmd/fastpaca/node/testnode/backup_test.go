package testnode_test

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/cmd/fastpaca/recovery"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// A channel that outlives one Run, such as that of a global compressor, crashes the next.
func TestEachRunCanBackUpAndRestore(t *testing.T) {
	t.Setenv("FASTPACA_API_KEY", testnode.AdminKey)
	for range 2 {
		testnode.Run(t, func(t *testing.T, network *memnet.Network) {
			g, dir := testnode.New(t, network, 1, nil).Rig, t.TempDir()
			command := func(args ...string) {
				var stderr strings.Builder
				root := cmdline.Root(io.Discard, &stderr, recovery.BackupCommand(), recovery.RestoreCommand())
				require.Zero(t, cmdline.Run(root, append(args, "--addr", g.URL)), &stderr)
			}
			g.OK("POST", "/v1/contexts/chat/messages?create=true", `{"message":{"role":"user","content":"Hi"}}`)
			command("backup", dir)
			g.OK("POST", "/v1/contexts/chat/purge", nil)
			command("restore", "--context", "chat", dir)
			require.Equal(t, []string{"Hi"}, g.History("chat"))
		})
	}
}
