package message_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
)

func renderAccepted(t *testing.T, format string, sent ...string) string {
	var list [][]byte
	for _, json := range sent {
		var m message.Message
		require.NoError(t, m.Read([]byte(json)))
		require.True(t, m.Fits(), json)
		list = append(list, []byte(json))
	}
	out, _, err := message.Render(nil, format, slices.Values(list), 0)
	require.NoError(t, err)
	return string(out)
}

func TestStepsAndItemsComeBackAsStored(t *testing.T) {
	for format, sent := range map[string][]string{
		"gemini-interactions": {
			`{"type":"user_input","content":[{"type":"text","text":"Hello."}]}`,
			`{"type":"system_input","content":[{"type":"text","text":"In French."}],"added_tools":[{"type":"function","name":"f"}]}`,
			`{"type":"system_input","removed_tools":[{"type":"function","name":"g"}]}`,
			`{"type":"tool_search_call","id":"a","arguments":{"function_names":["f"]}}`,
			`{"type":"tool_search_result","call_id":"a","result":[]}`,
			`{"type":"model_output","content":[{"type":"text","text":"Oui."}]}`,
		},
		"responses": {
			`{"role":"user","content":[{"type":"input_audio","file_id":"f"}]}`,
			`{"role":"user","content":[{"type":"input_video_reference","execution":"client","video_id":"v"}]}`,
			`{"type":"tool_search_call","id":"tsc_a","arguments":{}}`,
			`{"type":"tool_search_output","tools":[]}`,
			`{"type":"function_call_output","name":"timer","output":"Due."}`,
		},
		"anthropic": {`{"role":"user","content":"Hello."}`, `{"role":"system","output_config":{"effort":"low"}}`},
	} {
		require.Equal(t, `"messages":[`+strings.Join(sent, ",")+`]`, renderAccepted(t, format, sent...))
	}
}

func TestSystemInputIsASystemMessage(t *testing.T) {
	const step = `{"type":"system_input","content":[{"type":"text","text":"In French."}]}`
	require.Equal(t, `"messages":[{"role":"system","content":"In French."}]`, renderAccepted(t, "openai", step))
}

func TestAudioIsConvertedOnlyForChat(t *testing.T) {
	const ofChat = `{"role":"user","content":[{"type":"input_audio","input_audio":{"data":"UklGRg==","format":"wav"}}]}`
	const ofResponses = `{"role":"user","content":[{"type":"input_audio","audio_url":"data:audio/wav;base64,UklGRg=="}]}`
	require.Contains(t, renderAccepted(t, "openai", ofResponses), ofChat)
	require.NotContains(t, renderAccepted(t, "responses", ofChat), "UklGRg")
}

func TestChatLosesParsedArguments(t *testing.T) {
	const parsed = `,"parsed_arguments":{"n":1}`
	const reply = `{"role":"assistant","tool_calls":[{"id":"a","type":"function","function":{"name":"f","arguments":"{}"` + parsed + `}}]}`
	require.Contains(t, renderAccepted(t, "openai", reply), strings.Replace(reply, parsed, "", 1))
}
