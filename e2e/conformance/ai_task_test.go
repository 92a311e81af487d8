package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestAITask checks that every model call of two runs of the AI SDK has the task.
func TestAITask(t *testing.T) {
	seven, server := aiSeven(t, installClient(t)), script.NewServer(t)
	t.Parallel()
	require.NoError(t, server.Start(nil))
	node(t, seven, server.Env(), "--test", "task.test.js")
}
