package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestAIOlderMessages reads chats backward with loadChat.
func TestAIOlderMessages(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	t.Parallel()
	require.NoError(t, server.Start(nil))
	node(t, dir, server.Env(), "--test", "--test-timeout=180000", "ai/older.test.js")
}
