package cli

import (
	"strings"
	"testing"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/stretchr/testify/require"
)

func TestBodyOf(t *testing.T) {
	data := strings.Repeat("QUJD", 100)
	const call = `[tool call] stock {"sku":"A-19"}`
	for _, c := range [][2]string{
		{`{"role":"user","content":"Hi\nthere"}`, "Hi\nthere"},
		{`{"role":"user","content":[{"type":"text","text":"See"},{"type":"image_url","image_url":{"url":"data:image/png;base64,` + data + `"}}]}`, "See\n[attachment]"},
		{`{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"c2ln"},{"type":"text","text":"Yes."}]}`, "[reasoning] Hm.\nYes."},
		{`{"role":"assistant","content":[{"type":"redacted_thinking","data":"c2ln"}]}`, "[reasoning]"},
		{`{"role":"assistant","content":null,"tool_calls":[{"id":"c1","type":"function","function":{"name":"stock","arguments":"{\"sku\":\"A-19\"}"}}]}`, call},
		{`{"role":"assistant","content":[{"type":"tool_use","id":"c1","name":"stock","input":{"sku": "A-19"}}]}`, call},
		{`{"role":"model","parts":[{"functionCall":{"name":"stock","args":{"sku":"A-19"}},"thoughtSignature":"c2ln"}]}`, call},
		{`{"type":"function_call","call_id":"c1","name":"stock","arguments":"{\"sku\":\"A-19\"}"}`, call},
		{`{"role":"tool","tool_call_id":"c1","content":"17\nunits"}`, "[tool result] 17\nunits"},
		{`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","content":[{"type":"text","text":"17"}]}]}`, "[tool result] 17"},
		{`{"role":"assistant","parts":[{"type":"step-start"},{"type":"dynamic-tool","toolName":"stock","toolCallId":"c1","input":{"sku":"A-19"},"state":"output-available","output":"17"}]}`, call + "\n[tool result] 17"},
		{`{"role":"user","parts":[{"type":"chart","png":"` + data + `"}]}`, `{"type":"chart","png":"..."}`},
		{`{"seq":1,"role":"assistant","content":null,"note":"x"}`, `{"note":"x"}`},
		{`{"seq":1,"role":"assistant","content":" ","refusal":null}`, "(no text)"},
		{`{"role":"tool","tool_call_id":"c1","content":{"pieces":17}}`, `[tool result] {"pieces":17}`},
	} {
		require.Equal(t, c[1], bodyOf(client.Message{JSON: []byte(c[0])}), c[0])
	}
}

func TestBodyOfEveryShape(t *testing.T) {
	for _, sample := range convtest.Samples() {
		t.Run(sample.Name, func(t *testing.T) {
			body := bodyOf(client.Message{JSON: sample.Stored()})
			for _, block := range sample.Blocks {
				require.Contains(t, body, block.Text)
				switch block.Kind {
				case "call":
					require.Contains(t, body, "[tool call] "+block.Name)
				case "file":
					require.Contains(t, body, "[attachment]")
				}
			}
		})
	}
}
