package gateway

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/internal/message"
)

func TestWhatOutlastsTheRemovalOfExtras(t *testing.T) {
	const signed = `{"role":"assistant","tool_calls":[{"id":"c","extra_content":{"google":{"thought_signature":"s"}}}]}`
	cases := []struct {
		detail        ladder.Detail
		message, want string
	}{
		{ladder.PlainButLoop, signed, signed},
		{ladder.Plain, signed, `{"role":"assistant","tool_calls":[{"id":"c"}]}`},
		{ladder.PlainButLoop, `{"role":"assistant","content":[{"type":"tool_use","id":"c","caller":{"type":"code"},"x":1}]}`,
			`{"role":"assistant","content":[{"type":"tool_use","id":"c","caller":{"type":"code"}}]}`},
		{ladder.Plain, `{"role":"assistant","content":[{"type":"server_tool_use","name":"tool_search_bm25"},{"type":"server_tool_use","name":"web_search"}]}`,
			`{"role":"assistant","content":[{"type":"server_tool_use","name":"tool_search_bm25"}]}`},
		{ladder.PlainButLoop, `{"type":"reasoning","summary":[{"type":"summary_text","text":"hm","x":1}],"status":"completed"}`,
			`{"type":"reasoning","summary":[{"type":"summary_text","text":"hm"}]}`},
		{ladder.PlainButLoop, `{"type":"a_future_item","x":1}`, `{"type":"a_future_item","x":1}`},
		{ladder.Plain, `{"role":"assistant","function_call":{"name":"f","x":1}}`, `{"role":"assistant","function_call":{"name":"f"}}`},
		{ladder.Plain, `{"role":"assistant","content":"","reasoning":"hm"}`, ``},
		{ladder.Plain, `{"type":"computer_call","call_id":"c"}`, `{"type":"computer_call","call_id":"c"}`},
		{ladder.Plain, `{"type":"agent_message","text":"a"}`, `{"type":"agent_message","text":"a"}`},
		{ladder.Plain, `{"role":"assistant","content":null,"refusal":"No."}`, `{"role":"assistant","content":"No."}`},
		{ladder.Plain, `{"role":"assistant","content":null,"audio":{"transcript":"Hi."}}`, `{"role":"assistant","content":"Hi."}`},
	}
	for _, c := range cases {
		kept, _ := withoutExtras([][]byte{[]byte(c.message)}, c.detail)
		assert.Equal(t, "["+c.want+"]", fmt.Sprintf("%s", kept))
	}
}

func TestOnlyExtrasWithContentAreALoss(t *testing.T) {
	_, removed := withoutExtras([][]byte{[]byte(`{"role":"assistant","content":"a","id":"m","annotations":[],"reasoning":"hm"}`)}, ladder.Plain)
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
