package gateway

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/sse"
)

// The indexes of newProtocols.
const (
	ofChat = iota
	ofMessages
	ofResponses
)

func addEvent(p protocol, name, data string) (step, error) {
	e := sse.Event{Name: name, Data: []byte(data), Raw: appendEvent(nil, name, []byte(data))}
	return p.add(e, jsonscan.ParseTree(e.Data))
}

// The phase decides whether an event waits for a retry or for the commit.
func TestPhaseOfEachEvent(t *testing.T) {
	cases := []struct {
		protocol int
		data     string
		want     phase
		err      error
	}{
		{ofChat, `{"choices":[{"delta":{"content":"a"}}]}`, running, nil},
		{ofChat, `{"choices":[{"finish_reason":"length"}]}`, complete, nil},
		{ofChat, `{"choices":[{"finish_reason":"error"}]}`, failed, nil},
		{ofChat, `{"error":{"message":"overloaded"}}`, failed, nil},
		{ofChat, `<html>`, running, errBadReply},
		{ofChat, ``, running, nil},
		{ofMessages, `{"type":"message_start"}`, opening, nil},
		{ofMessages, `{"type":"ping"}`, opening, nil},
		{ofMessages, `{"type":"content_block_start","index":0}`, running, nil},
		{ofMessages, `{"type":"content_block_delta","index":7,"delta":{"text":"a"}}`, running, errBadReply},
		{ofMessages, `{"type":"message_delta"}`, closing, nil},
		{ofMessages, `{"type":"message_stop"}`, ended, errBadReply},
		{ofMessages, `{"type":"error"}`, failed, nil},
		{ofMessages, `{"type":"a_future_event"}`, running, nil},
		{ofMessages, `<html>`, running, errBadReply},
		{ofMessages, ``, running, nil},
		{ofResponses, `{"type":"response.created"}`, opening, nil},
		{ofResponses, `{"type":"response.queued"}`, opening, nil},
		{ofResponses, `{"type":"response.in_progress"}`, opening, nil},
		{ofResponses, `{"type":"response.incomplete","response":{"status":"incomplete"}}`, ended, nil},
		{ofResponses, `{"type":"response.completed"}`, ended, errBadReply},
		{ofResponses, `{"type":"response.failed"}`, failed, nil},
		{ofResponses, `{"type":"error"}`, failed, nil},
		{ofResponses, `{"error":{"message":"overloaded"}}`, failed, nil},
		{ofResponses, `[DONE]`, running, errBrokenStream},
		{ofResponses, ``, running, nil},
	}
	for _, c := range cases {
		s, err := addEvent(newProtocols()[c.protocol], "", c.data)
		assert.Equal(t, c.err, err, c.data)
		assert.Equal(t, c.want, s.phase, c.data)
	}
}

func TestEventsThatAreRewritten(t *testing.T) {
	s, err := addEvent(&anthropicReply{}, "", `{"type":"error"}`)
	require.NoError(t, err)
	assert.Equal(t, "event: error\ndata: {\"type\":\"error\"}\n\n", string(s.out), "the SDKs go by the name")

	s, err = addEvent(&responsesReply{id: "resp_ours"}, "", `{"type":"response.audio.delta","response_id":"resp_theirs"}`)
	require.NoError(t, err)
	assert.Contains(t, string(s.out), `"response_id":"resp_ours"`)

	s, err = addEvent(&chatReply{hideUsage: true}, "", `{"choices":[{"delta":{"content":"a"}}],"usage":{}}`)
	require.NoError(t, err)
	assert.NotEmpty(t, s.out, "a chunk with the usage may have output too")

	assert.Equal(t, "data: {\ndata: }\n\n", string(appendEvent(nil, "", []byte("{\r\n}"))), "JSON with line breaks")
}

func TestBodiesThatAreNoReply(t *testing.T) {
	cases := []struct {
		protocol int
		body     string
		want     error
	}{
		{ofChat, `{"choices":[]}`, errBadReply},
		{ofChat, `{"error":{"message":"overloaded"}}`, errRejected},
		{ofChat, `{"choices":[{"message":{"content":"a"},"finish_reason":"error"}]}`, errRejected},
		{ofChat, `{"choices":[{"finish_reason":"stop"}]}`, errBadReply},
		{ofChat, `{"choices":[{"finish_reason":"content_filter"}]}`, nil},
		{ofMessages, `{"content":"a"}`, errBadReply},
		{ofMessages, `{"type":"error","error":{"type":"overloaded_error"}}`, errRejected},
		{ofMessages, `{"content":[]}`, nil},
		{ofResponses, `{"output":[]}`, nil},
		{ofResponses, `{"status":"incomplete","output":[]}`, nil},
		{ofResponses, `{"status":"completed"}`, errBadReply},
		{ofResponses, `{"status":"queued","output":[]}`, errBadReply},
		{ofResponses, `{"status":"failed","output":[],"error":{"code":"server_error"}}`, errRejected},
	}
	for _, c := range cases {
		_, err := newProtocols()[c.protocol].read([]byte(c.body))
		assert.Equal(t, c.want, err, c.body)
	}
}

// The provider's count of a request is not that of the window if it has run tools itself.
func TestRepliesWithHostedTools(t *testing.T) {
	cases := []struct {
		protocol int
		body     string
		want     bool
	}{
		{ofMessages, `{"content":[{"type":"tool_use"}]}`, false},
		{ofMessages, `{"content":[{"type":"server_tool_use"},{"type":"text","text":"a"}]}`, true},
		{ofMessages, `{"content":[{"type":"mcp_tool_use"}]}`, true},
		{ofMessages, `{"content":[{"type":"compaction"}]}`, true},
		{ofResponses, `{"output":[{"type":"function_call","call_id":"c","name":"f","arguments":"{}"}]}`, false},
		{ofResponses, `{"output":[{"type":"web_search_call","id":"ws_1","status":"completed"},{"role":"assistant","content":"a"}]}`, true},
	}
	for _, c := range cases {
		p := newProtocols()[c.protocol]
		_, err := p.read([]byte(c.body))
		require.NoError(t, err)
		_, hosted := p.reply()
		assert.Equal(t, c.want, hosted, c.body)
	}
}

func TestCallThatWasCutShortIsStoredWithoutArguments(t *testing.T) {
	p := &responsesReply{}
	_, err := p.read([]byte(`{"output":[null,{"type":"function_call","call_id":"c","name":"f","arguments":"{\"cut"}]}`))
	require.NoError(t, err)
	stored, _ := p.reply()
	require.Len(t, stored, 1)
	assert.Equal(t, "{}", jsonscan.ParseFields(stored[0]).Text("arguments"))
}

func claudeStream(block string, deltas ...string) string {
	all := []string{`{"type":"message_start"}`, `{"type":"content_block_start","index":0,"content_block":` + block + `}`}
	for _, delta := range deltas {
		all = append(all, `{"type":"content_block_delta","index":0,"delta":`+delta+`}`)
	}
	return events(append(all, `{"type":"message_stop"}`)...)
}

func TestUnusualDeltas(t *testing.T) {
	var manyCalls, inOrder []string
	for i := range 11 {
		manyCalls = append(manyCalls, fmt.Sprintf(`{"tool_calls":[{"index":%d,"id":"c%d"}]}`, 10-i, 10-i))
		inOrder = append(inOrder, fmt.Sprintf(`{"id":"c%d"}`, i))
	}
	cases := []struct {
		name                string
		protocol            int
		stream, field, want string
	}{
		{"a tool without parameters", ofMessages, claudeStream(`{"type":"tool_use","input":{}}`, `{"type":"input_json_delta","partial_json":""}`),
			"content", `[{"type":"tool_use","input":{}}]`},
		{"a delta for another type of block", ofMessages,
			claudeStream(`{"type":"text","text":""}`, `{"type":"text_delta","text":"a"}`, `{"type":"thinking_delta","thinking":"hm"}`),
			"content", `[{"type":"text","text":"a"}]`},
		{"a compaction arrives whole", ofMessages,
			claudeStream(`{"type":"compaction","content":"old"}`, `{"type":"compaction_delta","content":"new","encrypted_content":"e"}`),
			"content", `[{"type":"compaction","content":"new","encrypted_content":"e"}]`},
		{"a reply that is ready at once", ofMessages,
			events(`{"type":"message_start","message":{"content":[{"type":"tool_use","id":"a"},{"type":"tool_use","id":"b"}]}}`, `{"type":"message_stop"}`),
			"content", `[{"type":"tool_use","id":"a"},{"type":"tool_use","id":"b"}]`},
		{"no block", ofMessages, events(`{"type":"message_start"}`, `{"type":"message_stop"}`), "content", `""`},
		{"an image among the parts", ofChat, chatStream(`{"content":[{"type":"image_url"}]}`), "content", `[{"type":"image_url"}]`},
		{"a refusal in pieces", ofChat, chatStream(`{"refusal":"I ca"}`, `{"refusal":"nnot"}`, `{"refusal":null}`), "refusal", `"I cannot"`},
		{"reasoning in pieces", ofChat, chatStream(`{"reasoning_content":"h"}`, `{"reasoning_content":"m"}`), "reasoning_content", `"hm"`},
		{"calls out of order", ofChat, chatStream(manyCalls...), "tool_calls", "[" + strings.Join(inOrder, ",") + "]"},
		{"a repeated index says nothing about the order", ofChat,
			chatStream(`{"tool_calls":[{"index":1,"id":"a"}]}`, `{"tool_calls":[{"index":0,"id":"b"}]}`, `{"tool_calls":[{"index":0,"id":"c"}]}`),
			"tool_calls", `[{"id":"a"},{"id":"b"},{"id":"c"}]`},
		{"an id that comes late", ofChat, chatStream(`{"tool_calls":[{"index":0,"id":null}]}`, `{"tool_calls":[{"index":0,"id":"a"}]}`),
			"tool_calls", `[{"id":"a"}]`},
		{"two calls in one delta, without ids or indexes", ofChat,
			chatStream(`{"tool_calls":[{"function":{"name":"f"}},{"function":{"name":"g"}}]}`),
			"tool_calls", `[{"function":{"name":"f"}},{"function":{"name":"g"}}]`},
		{"annotations without indexes", ofChat, chatStream(`{"annotations":[{"n":1}]}`, `{"annotations":[{"n":2}]}`), "annotations", `[{"n":1},{"n":2}]`},
		{"details of two types with one index", ofChat,
			chatStream(`{"details":[{"index":0,"type":"text","text":"a"}]}`, `{"details":[{"index":0,"type":"encrypted","data":"b"}]}`),
			"details", `[{"index":0,"type":"text","text":"a"},{"index":0,"type":"encrypted","data":"b"}]`},
	}
	for _, c := range cases {
		stored, err := feed(newProtocols()[c.protocol], c.stream)
		require.NoError(t, err, c.name)
		assert.JSONEq(t, c.want, string(jsonscan.Lookup(stored[0], c.field)), c.name)
	}
}

// An SDK fails on a block that ends twice, or never.
func TestStopEndsOnlyAnOpenBlock(t *testing.T) {
	p := &anthropicReply{}
	_, err := addEvent(p, "", `{"type":"content_block_start","index":2,"content_block":{"type":"text"}}`)
	require.NoError(t, err)
	assert.Contains(t, string(p.stop("a")), `{"type":"content_block_stop","index":2}`)
	_, err = addEvent(p, "", `{"type":"content_block_stop","index":2}`)
	require.NoError(t, err)
	assert.NotContains(t, string(p.stop("a")), "content_block_stop")
}

func TestStoppedReplyHasOnlyItsText(t *testing.T) {
	for protocol, unfinished := range map[int]string{
		ofChat:      `{"choices":[{"delta":{"content":"said","tool_calls":[{"id":"unfinished"}]}}]}`,
		ofMessages:  `{"type":"content_block_start","index":0,"content_block":{"type":"tool_use","id":"unfinished"}}`,
		ofResponses: `{"type":"response.output_item.done","item":{"type":"reasoning","id":"unfinished"}}`,
	} {
		p := newProtocols()[protocol]
		_, err := addEvent(p, "", unfinished)
		require.NoError(t, err)
		assert.Regexp(t, `"(finish_reason":"stop|stop_reason":"end_turn|status":"incomplete)"`, string(p.stop("said")))
		stored, _ := p.reply()
		assert.Contains(t, fmt.Sprintf("%s", stored), "said")
		assert.NotContains(t, fmt.Sprintf("%s", stored), "unfinished")
	}
}

func TestOurEventsContinueTheSequenceOfAResponse(t *testing.T) {
	p := &responsesReply{}
	_, err := addEvent(p, "", `{"type":"response.output_text.delta","sequence_number":7}`)
	require.NoError(t, err)
	assert.Contains(t, string(p.stop("a")), `"sequence_number":8`)
	assert.Contains(t, string(p.failure(&client.Error{})), `"sequence_number":8`)
}

func TestTypeOfEachError(t *testing.T) {
	for status, want := range map[int]string{
		http.StatusBadRequest:            "invalid_request_error invalid_request_error",
		http.StatusUnauthorized:          "invalid_request_error authentication_error",
		http.StatusForbidden:             "invalid_request_error permission_error",
		http.StatusNotFound:              "invalid_request_error not_found_error",
		http.StatusRequestEntityTooLarge: "invalid_request_error request_too_large",
		http.StatusTooManyRequests:       "invalid_request_error rate_limit_error",
		http.StatusInternalServerError:   "server_error api_error",
	} {
		e := &client.Error{Status: status}
		openAI := jsonscan.ParseFields(openAIError(e)).Text("type")
		anthropic := jsonscan.ParseFields(anthropicError(e)).Object("error").Text("type")
		assert.Equal(t, want, openAI+" "+anthropic, status)
	}
}

func TestLogGetsOnlyTheCodeOfAnError(t *testing.T) {
	for failure, want := range map[string]string{
		`{"error":{"code":"invalid_api_key","type":"invalid_request_error"}}`: "invalid_api_key",
		`{"error":{"code":"you said: my secret","type":"bad_request"}}`:       "bad_request",
		`{"response":{"error":{"code":"server_error"}}}`:                      "server_error",
		`{"error":"my secret","code":"overloaded"}`:                           "overloaded",
		`{"error":{"message":"secret"}}`:                                      "upstream_error",
	} {
		assert.Equal(t, want, providerErrorCode([]byte(failure)), failure)
	}
}

// The stream helpers of the SDKs build the response from these events.
func TestEventsOfAStoredResponse(t *testing.T) {
	const response = `{"status":"incomplete","output":[{"type":"reasoning","content":[{"type":"reasoning_text","text":"hm"}]},
		{"type":"message","id":"msg_1","content":[{"type":"output_text","text":"a"},{"type":"refusal","refusal":"No."}]}]}`
	var got []string
	for event := range strings.SplitSeq(strings.TrimSpace(string(eventsOf(jsonscan.ParseFields([]byte(response))))), "\n\n") {
		e, err := sse.NewReader(strings.NewReader(event+"\n\n"), 1<<20).Next()
		require.NoError(t, err)
		data := jsonscan.ParseFields(e.Data)
		assert.EqualValues(t, len(got), data.Number("sequence_number"))
		got = append(got, fmt.Sprint(strings.TrimPrefix(e.Name, "response."), " ", data.Number("output_index"), data.Number("content_index")))
	}
	assert.Equal(t, []string{
		"created 0 0", "output_item.added 0 0", "output_item.done 0 0", "output_item.added 1 0",
		"content_part.added 1 0", "output_text.delta 1 0", "output_text.done 1 0", "content_part.done 1 0",
		"content_part.added 1 1", "content_part.done 1 1", "output_item.done 1 0", "incomplete 0 0",
	}, got)
}

func TestLastEventGetsItsEmptyLine(t *testing.T) {
	e, err := nextEvent(sse.NewReader(strings.NewReader("data: [DONE]\n"), 1<<20))
	require.NoError(t, err)
	assert.Equal(t, "data: [DONE]\n\n", string(e.Raw))
}

func TestOnlyLoadedToolsAreCounted(t *testing.T) {
	const tools = `[{"name":"a"},{"name":"b","defer_loading":true},{"name":"c","tools":[{"name":"d","defer_loading":true},{"name":"e","defer_loading":false}]}]`
	assert.JSONEq(t, `[{"name":"a"},{"name":"c","tools":[{"name":"e","defer_loading":false}]}]`, string(withoutDeferred([]byte(tools), maxToolDepth)))
}
