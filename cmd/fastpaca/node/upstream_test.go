package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUpstreamSettings(t *testing.T) {
	parse := func(args ...string) (upstreams, error) {
		s, _, err := loadWith(args, nil)
		s.upstreams.open()
		return s.upstreams, err
	}
	u, err := parse()
	require.NoError(t, err)
	require.True(t, u.openAI == nil && u.anthropic == nil)

	file := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(file, []byte("sk-secret\n"), 0o600))
	u, err = parse("--anthropic-base-url", "http://localhost:1", "--anthropic-api-key-file", file)
	require.NoError(t, err)
	require.True(t, u.openAI == nil && u.anthropic != nil)
	require.Equal(t, "sk-secret", u.anthropicConfig.APIKey)

	for _, args := range [][]string{{"--openai-api-key", "sk-secret"}, {"--openai-base-url", "sk-secret"}} {
		_, err = parse(args...)
		require.ErrorContains(t, err, "FASTPACA_OPENAI_BASE_URL")
		require.NotContains(t, err.Error(), "sk-secret")
	}
}
