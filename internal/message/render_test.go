package message_test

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

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// store returns messages as the server keeps them.
func store(sent []string) (stored [][]byte) {
	for i, m := range sent {
		metadata := `,"metadata":{}`
		if strings.Contains(m, `"metadata"`) {
			metadata = ""
		}
		stored = append(stored, fmt.Appendf(nil, `{"seq":%d,%s,"token_count":9%s,"inserted_at":"2026-01-01T00:00:00.000Z"}`,
			i+1, m[1:len(m)-1], metadata))
	}
	return stored
}

// render returns the answer as an object.
func render(t testing.TB, format string, stored [][]byte) string {
	t.Helper()
	out, _, err := message.Render([]byte(`{`), format, slices.Values(stored), len(stored))
	require.NoError(t, err)
	return string(append(out, '}'))
}

// messages returns the messages of an answer.
func messages(t testing.TB, answer string) (all []string) {
	t.Helper()
	var a struct{ Messages []json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(answer), &a), answer)
	for _, m := range a.Messages {
		all = append(all, string(m))
	}
	return all
}

// conversation reads a conversation of a shape, with everything that messages may hold.
func conversation(t testing.TB, shape string) (sent []string) {
	t.Helper()
	return readList(t, filepath.Join("testdata/conversations", shape+".json"))
}

func readList(t testing.TB, file string) (sent []string) {
	t.Helper()
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	var all []json.RawMessage
	require.NoError(t, json.Unmarshal(b, &all))
	for _, m := range all {
		sent = append(sent, string(m))
	}
	return sent
}

// storedFormats are the formats that are a shape of their own, and not a variant of another.
func storedFormats() []string {
	return slices.DeleteFunc(message.Formats(), func(f string) bool { return f == "openai-strict" })
}

func shapes() []string { return append(storedFormats(), "fastpaca") }

func TestRenderAllPairs(t *testing.T) {
	for _, from := range shapes() {
		sent := conversation(t, from)
		for _, to := range message.Formats() {
			t.Run(from+" to "+to, func(t *testing.T) {
				answer := render(t, to, store(sent))
				require.NoError(t, convtest.Ready(to, answer), answer)
				if from == to {
					want := slices.DeleteFunc(slices.Clone(sent), func(m string) bool {
						return strings.Contains(m, `"role":"system"`) && strings.Contains(answer, `{"system"`)
					})
					require.Equal(t, want, messages(t, answer), "as it was stored")
				}
				var text any
				require.NoError(t, json.Unmarshal([]byte(answer), &text))
				all := strings.Join(strings_(text), "\n")
				for _, want := range []string{"Compare \"Oslo\" & <Rome>:\nü😀", "One more look.", "Rome is warmer.", "Thanks.", "17", "Rome"} {
					if from == "anthropic" && want == "One more look." {
						want = "Let me look."
					}
					require.Contains(t, all, want)
				}
				if from != "fastpaca" {
					require.Contains(t, all, "iVBORw0KGgo", "the picture")
					require.Contains(t, all, "JVBERi0", "the document")
				}
			})
		}
	}
}

// strings_ returns all strings of a JSON value.
func strings_(v any) (all []string) {
	switch v := v.(type) {
	case string:
		return []string{v}
	case float64:
		return []string{fmt.Sprint(v)}
	case []any:
		for _, e := range v {
			all = append(all, strings_(e)...)
		}
	case map[string]any:
		for _, e := range v {
			all = append(all, strings_(e)...)
		}
	}
	return all
}

func TestRenderRandomConversations(t *testing.T) {
	suite.Sequential(t)
	seeds := uint64(20)
	if testing.Short() {
		seeds = 3
	}
	for _, shape := range convtest.Shapes() {
		for seed := range seeds {
			rng := rand.New(rand.NewPCG(seed, 2))
			sent := convtest.New(rng, shape, 1+rng.IntN(4))
			if rng.IntN(3) == 0 { // the application changes its provider
				other := convtest.Shapes()[rng.IntN(len(convtest.Shapes()))]
				sent = append(sent, convtest.New(rng, other, 2)...)
			}
			for _, to := range message.Formats() {
				answer := render(t, to, store(sent))
				require.NoError(t, convtest.Ready(to, answer), "seed %d, %s to %s\n%s\n%s", seed, shape, to, strings.Join(sent, "\n"), answer)
				// A system message that comes back as the user's is no longer one.
				again := messages(t, strings.ReplaceAll(answer, "system>", "note>"))
				require.Equal(t, again, messages(t, render(t, to, store(again))), "a rendered message has the format")
			}
		}
	}
}

// TestRenderAsStored: what the provider would accept as it was stored comes out byte for byte.
func TestRenderAsStored(t *testing.T) {
	suite.Sequential(t)
	for _, format := range storedFormats() {
		if !slices.Contains(convtest.Shapes(), format) {
			continue // steps of Interactions: see TestRenderKeepsParts
		}
		same := 0
		for seed := range uint64(200) {
			rng := rand.New(rand.NewPCG(seed, 4))
			sent := convtest.New(rng, format, 1+rng.IntN(4))
			for i := range sent {
				switch format {
				case "ai-sdk": // UIMessages have an id
					sent[i] = fmt.Sprintf(`{"id":"m%d",%s`, i, sent[i][1:])
				case "gemini": // the first call of a turn needs a signature
					sent[i] = strings.Replace(sent[i], `{"functionCall"`, `{"thoughtSignature":"c2ln","functionCall"`, 1)
				case "responses": // has no type "text"
					sent[i] = strings.ReplaceAll(sent[i], `"type":"text"`, `"type":"input_text"`)
				}
			}
			answer := render(t, format, store(sent))
			if strings.HasPrefix(answer, `{"system"`) {
				sent = slices.DeleteFunc(sent, func(m string) bool { return strings.Contains(m, `"role":"system"`) })
			}
			if convtest.Ready(format, `{"messages":[`+strings.Join(sent, ",")+`]}`) == nil {
				same++
				require.Equal(t, sent, messages(t, answer), "seed %d for %s", seed, format)
			}
		}
		require.Greater(t, same, 30, format)
	}
}

// TestRenderKeepsParts: testdata/kept has the parts that only their own provider understands.
func TestRenderKeepsParts(t *testing.T) {
	for _, format := range storedFormats() {
		t.Run(format, func(t *testing.T) {
			sent := readList(t, filepath.Join("testdata/kept", format+".json"))
			require.Equal(t, strings.Join(sent, "\n"), strings.Join(messages(t, render(t, format, store(sent))), "\n"))
			for _, to := range message.Formats() {
				answer := render(t, to, store(sent))
				if to != format {
					require.NoError(t, convtest.Ready(to, answer), "as %s: %s", to, answer)
				}
			}
		})
	}
}

func TestRenderUnknownFormat(t *testing.T) {
	out, _, err := message.Render([]byte("x"), "claude", slices.Values(store(nil)), 0)
	require.EqualError(t, err, `format "claude" is not known; use one of ai-sdk, ai-sdk-model, anthropic, bedrock, gemini, gemini-interactions, openai, openai-strict, responses`)
	require.Equal(t, "x", string(out))
	_, _, err = message.Render(nil, "fastpaca", slices.Values(store(nil)), 0)
	require.Error(t, err, "this shape is no provider's")
}
