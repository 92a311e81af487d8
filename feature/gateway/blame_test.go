package gateway

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

func TestErrorsThatNameAField(t *testing.T) {
	for failure, want := range map[string]bool{
		`{"error":{"message":"messages.0.sender: extra inputs are not permitted"}}`: true,
		`{"detail":[{"loc":["body","messages",0,"sender"]}]}`:                       true,
		`{"error":{"message":"未知字段sender"}}`:                                        true,
		`sender is not allowed`:                                                     true,
		`unknown senders, such as "sender"`:                                         true,
		`{"detail":[{"msg":"too long","input":{"content":"the sender"}}]}`:          false,
		`{"error":{"sender":"proxy"}}`:                                              false,
		`unknown field resender`:                                                    false,
		`unknown field sender_id`:                                                   false,
		`unknown field x-sender`:                                                    false,
		`unknown field sender2`:                                                     false,
		`unknown field senderName`:                                                  false,
	} {
		assert.Equal(t, want, blameOf([]byte(failure)).names("sender"), failure)
	}
}

func TestRejectedFieldsAreBounded(t *testing.T) {
	var names fieldNames
	assert.Empty(t, names.with(strings.Repeat("a", maxRejectedBytes)))
	for i := range maxRejectedFields + 1 {
		names = names.with(fmt.Sprint("field", i)).with("field0")
	}
	assert.True(t, names.has(fmt.Sprint("field", maxRejectedFields-1)))
	assert.False(t, names.has(fmt.Sprint("field", maxRejectedFields)))
}

func TestWhatOutlastsTheRemovalOfExtras(t *testing.T) {
	const signed = `{"role":"assistant","tool_calls":[{"id":"c","extra_content":{"google":{"thought_signature":"s"}}}]}`
	cases := []struct {
		detail        detail
		message, want string
	}{
		{plainButLoop, signed, signed},
		{plain, signed, `{"role":"assistant","tool_calls":[{"id":"c"}]}`},
		{plainButLoop, `{"role":"assistant","content":[{"type":"tool_use","id":"c","caller":{"type":"code"},"x":1}]}`,
			`{"role":"assistant","content":[{"type":"tool_use","id":"c","caller":{"type":"code"}}]}`},
		{plain, `{"role":"assistant","content":[{"type":"server_tool_use","name":"tool_search_bm25"},{"type":"server_tool_use","name":"web_search"}]}`,
			`{"role":"assistant","content":[{"type":"server_tool_use","name":"tool_search_bm25"}]}`},
		{plainButLoop, `{"type":"reasoning","summary":[{"type":"summary_text","text":"hm","x":1}],"status":"completed"}`,
			`{"type":"reasoning","summary":[{"type":"summary_text","text":"hm"}]}`},
		{plainButLoop, `{"type":"a_future_item","x":1}`, `{"type":"a_future_item","x":1}`},
		{plain, `{"role":"assistant","function_call":{"name":"f","x":1}}`, `{"role":"assistant","function_call":{"name":"f"}}`},
		{plain, `{"role":"assistant","content":"","reasoning":"hm"}`, ``},
		{plain, `{"type":"computer_call","call_id":"c"}`, `{"type":"computer_call","call_id":"c"}`},
		{plain, `{"type":"agent_message","text":"a"}`, `{"type":"agent_message","text":"a"}`},
		{plain, `{"role":"assistant","content":null,"refusal":"No."}`, `{"role":"assistant","content":"No."}`},
		{plain, `{"role":"assistant","content":null,"audio":{"transcript":"Hi."}}`, `{"role":"assistant","content":"Hi."}`},
	}
	for _, c := range cases {
		kept, _ := withoutExtras([][]byte{[]byte(c.message)}, c.detail)
		assert.Equal(t, "["+c.want+"]", fmt.Sprintf("%s", kept))
	}
}

func TestOnlyExtrasWithContentAreALoss(t *testing.T) {
	_, removed := withoutExtras([][]byte{[]byte(`{"role":"assistant","content":"a","id":"m","annotations":[],"reasoning":"hm"}`)}, plain)
	assert.Equal(t, extras{all: 3, withContent: 1}, removed)
}

func TestFieldsThatAnErrorMayRemove(t *testing.T) {
	cases := []struct {
		protocol message.Shape
		json     string
		want     []string
	}{
		{message.Responses, `{"type":"function_call","call_id":"c","name":"f","arguments":"{}","x":1}`, []string{"x"}},
		{message.Responses, `{"type":"web_search_call","x":1}`, nil},
		{message.Anthropic, `{"role":"system","content":"a","clear_at":"b","x":1}`, []string{"x"}},
		{message.Chat, `{"role":"assistant","reasoning_content":"hm","extra":{"signature":"s"},"x":1}`, []string{"x"}},
		{message.Chat, `{"role":"user","isThinking":true}`, []string{"isThinking"}},
	}
	for _, c := range cases {
		assert.Equal(t, c.want, removableFields(jsonscan.ParseFields([]byte(c.json)), c.protocol), c.json)
	}
}
