package script

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnpinnedKeepsTheOlderOfTwoMajorVersions(t *testing.T) {
	pinned := map[string]string{"openai": "7.83.0", "@ai-sdk/openai": "3.0.151", "ai7-openai": "npm:@ai-sdk/openai@4.0.145"}
	want := map[string]string{"openai": "latest", "@ai-sdk/openai": "^3.0.151", "ai7-openai": "npm:@ai-sdk/openai@latest"}
	require.Equal(t, want, unpinned(pinned))
}
