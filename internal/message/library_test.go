package message

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLibraryMessages renders the conversations of testdata/libraries.json, whose messages are as
// the libraries serialize them.
func TestLibraryMessages(t *testing.T) {
	file, err := os.ReadFile("testdata/libraries.json")
	require.NoError(t, err)
	var cases []struct {
		Title, Format  string
		Messages, Want []json.RawMessage
	}
	require.NoError(t, json.Unmarshal(file, &cases))
	require.NotEmpty(t, cases)
	for _, c := range cases {
		t.Run(c.Title, func(t *testing.T) {
			var messages []string
			for _, raw := range c.Messages {
				var m Message
				require.NoError(t, m.Read(raw))
				require.True(t, m.Fits(), "%s", raw)
				messages = append(messages, string(raw))
			}
			want, _ := json.Marshal(c.Want)
			require.JSONEq(t, string(want), strings.TrimPrefix(renderAll(t, c.Format, messages...), `"messages":`))
		})
	}
}

func TestLangChainListsTheCallsThatStay(t *testing.T) {
	var m Message
	require.NoError(t, m.Read([]byte(`{"type":"ai","content":[{"type":"tool_use","id":"a"},{"type":"tool_use","id":"b"}],"tool_calls":[{"id":"a"},{"id":"b"}]}`)))
	out, _ := m.AppendWithout(nil, func(i int) bool { return i == 0 })
	require.Equal(t, `{"type":"ai","content":[{"type":"tool_use","id":"b"}],"tool_calls":[{"id":"b"}]}`, string(out))
}

func TestImagesOfLibraryResultsCountAsImages(t *testing.T) {
	data := strings.Repeat("AAH/", 5000)
	for _, result := range []string{
		`{"role":"tool","tool_call_id":"c1","content":"","images":["` + data + `"]}`,
		`{"type":"tool","tool_call_id":"c1","content":[{"type":"image","base64":"` + data + `","mime_type":"image/png"}]}`,
	} {
		var m Message
		require.NoError(t, m.Read([]byte(result)))
		require.InDelta(t, DefaultMediaTokens, m.Tokens(0, func(text []byte) int { return len(text) }, DefaultMediaTokens), 20)
	}
}
