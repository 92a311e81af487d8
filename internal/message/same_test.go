package message_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
)

func TestSame(t *testing.T) {
	// Each group is one message, and differs from all other groups.
	groups := [][]string{
		{
			`{"role":"user","content":"é"}`,
			` { "content": "\u00e9", "role": "user", "metadata": { } }`,
			`{"seq":7,"role":"user","content":"é","token_count":1,"metadata":{},"inserted_at":"2026-01-24T12:00:00.000Z"}`,
		},
		{`{"role":"user"}`},
		{`{"role":"user","content":"é","id":"m1"}`},
		{`{"role":"user","content":"é","metadata":{"seq":1}}`},
		{`{"role":"user","content":"é","metadata":{"seq":2}}`},
		{`{"role":"user","content":[{"type":"text","text":"é"}]}`, `{"role":"user","content":[{"text":"é","type":"text"}]}`},
		{`{"n":9007199254740992}`},
		{`{"n":9007199254740993}`},
		{`{"content":"😀"}`, `{"content":"\ud83d\ude00"}`},
		{`{"content":"\ud83d"}`, `{"content": "\uD83D"}`},
		{`{"content":"\ud83e"}`},
		{`{"content":"\\ud83d"}`, `{"content":"\u005cud83d"}`},
		{`{"content":"\ufffd"}`, "{\"content\":\"\uFFFD\"}"},
	}
	for i, group := range groups {
		for k, other := range groups {
			for _, a := range group {
				for _, b := range other {
					require.Equal(t, i == k, message.Same([]byte(a), []byte(b)), "%s\n%s", a, b)
				}
			}
		}
	}
	for _, text := range []string{``, `[]`, `{"a":`} {
		require.False(t, message.Same([]byte(text), []byte(text)), text)
	}
}
