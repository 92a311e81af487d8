package gateway

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEstimatorFollowsTheModel(t *testing.T) {
	for model, want := range map[string]string{
		"claude-opus-4-7": "anthropic:claude-opus-4-7",
		"us.anthropic.Claude-sonnet-4-20250514-v1:0": "anthropic:claude-sonnet-4-20250514-v1",
		"claude-" + strings.Repeat("x", 100):         "anthropic:claude-" + strings.Repeat("x", 47),
		"openai/gpt-5-mini":                          "openai",
		"google/gemini-3-pro":                        "gemini",
		"ollama/devstral":                            "mistral",
		"meta-llama/Llama-4-Scout":                   "llama",
		"Qwen/Qwen3":                                 "",
	} {
		require.Equal(t, want, estimatorFor(model), model)
	}
}
