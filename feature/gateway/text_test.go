package gateway

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/upstream"
)

// textCases are windows, with the bytes of their text.
var textCases = map[string]uint64{
	`"messages":[{"role":"user","content":"a\u0062"},{"content":"<think>no</think>c","reasoning_content":"no"}]`:              3,
	`"messages":[{"tool_calls":[{"type":"function","function":{"name":"no","arguments":"{}"}}],"content":null}]`:              2,
	`"system":[{"type":"text","text":"a"}],"messages":[{"content":[{"type":"tool_result","content":[{"text":"b"}]}]}]`:        2,
	`"messages":[{"content":[{"type":"thinking","thinking":"no"},{"type":"document","source":{"content":"no"}}]}]`:            0,
	`"messages":[{"content":[{"text":"no"}],"type":"reasoning"},{"type":"function_call_output","output":"a"}]`:                1,
	`"messages":[{"content":"no"},{"content":[{"type":"compaction","content":"no"},{"type":"text","text":"a"}]},{"text":""}]`: 1,
}

func countSpaces(text []byte) int { return bytes.Count(text, []byte(" ")) }

func TestTextOfAWindow(t *testing.T) {
	for fields, want := range textCases {
		system, list := splitWindow([]byte(fields))
		require.Equal(t, want, new(textMeter).measure("c", system, list, countSpaces).Bytes, fields)
		whole := appendTexts(nil, []byte("{"+fields+"}"), maxTextDepth)
		require.Equal(t, want, measureTexts(whole, 0, countSpaces).Bytes, fields)
	}
	require.EqualValues(t, 3, new(textMeter).measure("c", quote("a"), quote("bc"), countSpaces).Bytes)
}

func TestSampleCoversAllOfAText(t *testing.T) {
	texts := [][]byte{quote(strings.Repeat("a ", 50_000))}
	for range 1000 {
		texts = append(texts, quote(strings.Repeat("ninechars ", 10)))
	}
	require.InEpsilon(t, 60_000, measureTexts(texts, 0, countSpaces).Tokens, 0.05)
}

func listOf(messages ...string) []byte { return []byte("[" + strings.Join(messages, " , ") + "]") }

func messageOf(word string, times int) string {
	return `{"content":"` + strings.Repeat(word, times) + `"}`
}

func TestOnlyNewTextIsMeasured(t *testing.T) {
	var meter textMeter
	var tokenized []byte
	count := func(text []byte) int {
		tokenized = append(tokenized, text...)
		return countSpaces(text)
	}
	messages := slices.Repeat([]string{messageOf("old ", 500)}, 50)
	messages = append(messages, slices.Repeat([]string{messageOf("new ", 500)}, unsettledMessages)...)
	meter.measure("c", quote("old "), listOf(messages...), count)
	for range 10 {
		tokenized = nil
		messages = append(messages, messageOf("new ", 500), messageOf("new ", 500))
		size := meter.measure("c", quote("old "), listOf(messages...), count)
		require.InEpsilon(t, 500*len(messages), size.Tokens, 0.02)
		require.NotContains(t, string(tokenized), "old")
		require.LessOrEqual(t, len(tokenized), 2*leastPieces*pieceBytes)
	}
}

func TestEarlierRequestsDoNotChangeASize(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var meter textMeter
	var messages []string
	var prompt []byte
	for step := range 2000 {
		messages = append(messages, messageOf("abc ", random.IntN(200)))
		at := random.IntN(len(messages))
		switch random.IntN(30) {
		case 0:
			messages = messages[at:]
		case 1:
			messages = messages[:at]
		case 2: // an edit that keeps the length
			messages[at] = strings.Replace(messages[at], "content", "ignored", 1)
		case 3:
			messages = append(messages, `{"type":"compaction"}`)
		case 4:
			prompt = quote(strings.Repeat("abc ", at))
		}
		want := addText(upstream.Text{}, [][]byte{prompt, listOf(messages...)}, countSpaces)
		got := meter.measure("c", prompt, listOf(messages...), countSpaces)
		require.Equal(t, want.Bytes, got.Bytes, "step %d", step)
		require.InDelta(t, want.Tokens, got.Tokens, float64(want.Tokens)/50, "step %d", step)
	}
}

func FuzzText(f *testing.F) {
	for fields := range textCases {
		_, list := splitWindow([]byte(fields))
		f.Add(list)
	}
	f.Add(listOf(slices.Repeat([]string{messageOf("a", 1)}, 2*unsettledMessages)...))
	f.Fuzz(func(t *testing.T, list []byte) {
		if json.Valid(list) {
			var meter textMeter
			size := meter.measure("c", nil, list, countSpaces)
			require.LessOrEqual(t, size.Bytes, uint64(len(list)))
			require.Equal(t, size, meter.measure("c", nil, list, countSpaces))
		}
	})
}
