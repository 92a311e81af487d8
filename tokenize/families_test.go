package tokenize

import (
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

func TestKindOf(t *testing.T) {
	t.Parallel()
	texts := corpus(t)
	for name, c := range map[string]struct {
		text string
		want textKind
	}{
		"english":  {string(texts["english.txt"]), prose},
		"code":     {string(texts["code.txt"]), code},
		"json":     {string(texts["json.txt"]), rows},
		"log":      {strings.Repeat("2026-12-18T06:02:47.120Z level=info shard=17 took=0.004\n", 9), rows},
		"german":   {"Die Größe der Übertragung hängt von der Menge ab, die für den Schlüssel übrig bleibt.", latin},
		"chinese":  {"对话的每一条消息都会保存下来,模型只看到适合预算的部分。", han},
		"japanese": {"会話のすべてのメッセージを保存し、モデルには予算に収まる部分だけを渡します。", kana},
		"russian":  {"Каждое сообщение сохраняется, а модель видит только ту часть, которая подходит.", cyrillic},
		"dutch":    {strings.Repeat("Elk bericht wordt bewaard en het model ziet alleen het deel dat past. ", 3), foreign},
		"nothing":  {"", prose},
	} {
		require.Equal(t, c.want, kindOf([]byte(c.text)), name)
	}
}

func TestFamilies(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	var s Set
	base, err := s.Get("tiktoken:gpt-5.1")
	require.NoError(t, err)
	text := corpus(t)["english.txt"]
	n := float64(base.Count(text))
	for name, factor := range map[string]float64{"anthropic": 1.14, "gemini": 1.10, "llama": 0.99, "mistral": 1.09, "openai": 1} {
		c, err := s.Get(name)
		require.NoError(t, err)
		require.Equal(t, name, c.Name())
		require.Same(t, base.bpe, c.bpe, "tables are shared")
		require.InDelta(t, n*factor, float64(c.Count(text)), 6)
		require.Equal(t, map[string]int{"anthropic": 6, "gemini": 2, "llama": 6, "mistral": 4, "openai": 5}[name], c.Count([]byte("a")), "with its frame")
		require.Zero(t, c.Count(nil))
	}
	_, err = s.Get("claude")
	require.ErrorContains(t, err, "anthropic, gemini, llama, mistral")
}

// New counts what tiktoken counts, also where the library departs from it.
func TestNewIsTiktoken(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	c, err := New("tiktoken:gpt-4o")
	require.NoError(t, err)
	for text, want := range map[string]int{"\x7f": 1, "a\x7fb": 3, "a\n \n b": 3, "Hello, world!": 4} {
		require.Equal(t, want, c.Count([]byte(text)), "%q", text)
	}
}
