package conformance

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

// window is an input of check.js.
type window struct {
	Name     string          `json:"name"`
	Format   string          `json:"format"`
	Messages json.RawMessage `json:"messages"`
	Open     bool            `json:"open"`
}

// TestAISDK has versions 6 and 7 of the npm package ai accept conversations of every shape.
func TestAISDK(t *testing.T) {
	dir := script.Install(t)
	var all []window
	add := func(name string, sent []string) {
		for _, format := range []string{"ai-sdk", "ai-sdk-model"} {
			if w, ok := render(t, format, sent); ok {
				w.Name = name + " as " + format
				all = append(all, w)
			}
		}
	}
	files, err := filepath.Glob("../../internal/message/testdata/*/*.json")
	require.NoError(t, err)
	require.Len(t, files, 17)
	for _, file := range files {
		var messages []json.RawMessage
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(b, &messages))
		var sent []string
		for _, m := range messages {
			sent = append(sent, string(m))
		}
		for n := range sent {
			add(fmt.Sprintf("%d messages of %s", n+1, file), sent[:n+1])
		}
	}
	for _, shape := range convtest.Shapes() {
		for seed := range uint64(30) {
			rng := rand.New(rand.NewPCG(seed, 3))
			add(fmt.Sprintf("%s, seed %d", shape, seed), convtest.New(rng, shape, 1+rng.IntN(3)))
		}
	}
	checkWindows(t, dir, all)
}

// render returns the window of a conversation; ok is false if it has no messages.
func render(t *testing.T, format string, sent []string) (w window, ok bool) {
	var stored [][]byte
	for i, m := range sent {
		stored = append(stored, fmt.Appendf(nil, `{"seq":%d,%s,"token_count":9,"inserted_at":"2026-01-01T00:00:00.000Z"}`, i+1, m[1:len(m)-1]))
	}
	out, _, err := message.Render([]byte("{"), format, slices.Values(stored), len(stored))
	require.NoError(t, err)
	var answer struct{ Messages json.RawMessage }
	require.NoError(t, json.Unmarshal(append(out, '}'), &answer))
	return window{Format: format, Messages: answer.Messages, Open: waits(t, answer.Messages)}, string(answer.Messages) != "[]"
}

// waits reports whether the newest calls of a window have no results yet.
func waits(t *testing.T, messages []byte) bool {
	var all []struct {
		Role           string
		Content, Parts json.RawMessage
	}
	require.NoError(t, json.Unmarshal(messages, &all))
	open := 0
	for _, m := range all {
		text := string(m.Content) + string(m.Parts)
		open += strings.Count(text, `"type":"tool-call"`) - strings.Count(text, `"type":"tool-result"`) + strings.Count(text, `"state":"input-available"`)
	}
	return open > 0 && all[len(all)-1].Role != "user"
}
