package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestAIRatings saves ratings with saveChat, which must keep the records of the replies.
func TestAIRatings(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	t.Parallel()
	require.NoError(t, server.Start(nil))
	node(t, dir, server.Env(), "--test", "--test-timeout=180000", "ai/rating.test.js")
}
