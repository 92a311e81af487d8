package tokenize

import (
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

func TestClaudeGenerations(t *testing.T) {
	t.Parallel()
	for want, models := range map[*family][]string{
		&claudeUpTo46: {
			"4.6", "claude-3-5-haiku-latest", "claude-3-opus-20240229", "claude-sonnet-4-20250514", "claude-opus-4-6", "claude-v2:1",
			"anthropic/claude-sonnet-4.5", "claude-opus-4-1@20250805", "us.anthropic.claude-sonnet-4-20250514-v1:0",
		},
		&claudeSince47: {
			"4.7", "5", "claude-opus-4-7", "claude-opus-4.8", "claude-opus-4-10", "claude-sonnet-5", "global.anthropic.claude-opus-4-7-v1",
			"claude-next", "anthropic.claude-next-v1:0",
		},
	} {
		for _, model := range models {
			require.Same(t, want, familyOf("anthropic:"+model), model)
		}
	}
	require.Error(t, Check("anthropic:"))
}

func TestClaudeCountsByScript(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	var s Set
	count := func(estimator, text string) float64 {
		c, err := s.Get(estimator)
		require.NoError(t, err)
		return float64(c.Count([]byte(text)))
	}
	english := "Every message is stored, and the model sees the part that fits. "
	thai := "ทุกข้อความจะถูกเก็บไว้ และโมเดลจะเห็นเฉพาะส่วนที่พอดี "
	for _, c := range []struct {
		text         string
		older, newer float64 // tokens for one of o200k_base
	}{
		{english, 1.14, 1.57},
		{"Setiap pesan disimpan, dan model hanya melihat bagian yang muat. ", 1.45, 1.95},
		{"Каждое сообщение сохраняется, а модель видит только часть. ", 1.6, 1.6},
		{"हर संदेश सहेजा जाता है और मॉडल केवल एक हिस्सा देखता है। ", 2.6, 2.6},
		{thai, 2.2, 2.2},
	} {
		text := strings.Repeat(c.text, 50)
		base := count("tiktoken:gpt-4o", text)
		require.InDelta(t, c.older, count("anthropic", text)/base, 0.04, c.text)
		require.InDelta(t, c.newer, count("anthropic:claude-opus-4-7", text)/base, 0.04, c.text)
	}

	// The script changes after the part of the text that kindOf samples.
	head, tail := strings.Repeat(english, 60), strings.Repeat(thai, 60)
	require.InEpsilon(t, count("anthropic", head)+count("anthropic", tail), count("anthropic", head+tail), 0.06)
}
