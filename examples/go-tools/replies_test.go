package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/anthropics/anthropic-sdk-go/v2"
	"github.com/fastpaca/context-store/client"
	"github.com/openai/openai-go/v4"
	"github.com/openai/openai-go/v4/packages/respjson"
	"github.com/openai/openai-go/v4/responses"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These test the client's encoding of replies. Only this module has the SDKs' real types.

type (
	chatMessage = openai.ChatCompletionMessage
	outputItem  = responses.ResponseOutputItemUnion
)

const (
	itemSearch  = `{"type":"web_search_call","id":"ws_1","status":"completed","action":{"type":"search","query":"secret","novel":0}}`
	blockSearch = `{"type":"web_search_tool_result","tool_use_id":"srvtoolu_1",
		"content":[{"type":"web_search_result","title":"secret","url":"u","encrypted_content":"E","page_age":null}]}`
	blockCited = `{"type":"text","text":"secret","novel":1,
		"citations":[{"type":"char_location","cited_text":"a","document_index":0,"start_char_index":0,"end_char_index":1}]}`
)

func decode[T any](t *testing.T, text string) (value T) {
	require.NoError(t, json.Unmarshal([]byte(text), &value))
	return value
}

// history returns the live messages of a chat.
func history(t *testing.T, chat *client.Conversation) (all []client.Message) {
	for message, err := range chat.Messages(t.Context(), nil) {
		require.NoError(t, err)
		all = append(all, message)
	}
	return all
}

// assertStored appends messages, and compares the history without the fields that the store adds.
func assertStored(t *testing.T, messages any, want ...string) {
	t.Helper()
	chat := newChat(t)
	_, err := chat.Append(t.Context(), messages, nil)
	if !assert.NoError(t, err) {
		return
	}
	var got []map[string]any
	for _, message := range history(t, chat) {
		fields := decode[map[string]any](t, message.String())
		for _, name := range []string{"seq", "inserted_at", "token_count", "metadata"} {
			delete(fields, name)
		}
		got = append(got, fields)
	}
	assert.Equal(t, decode[[]map[string]any](t, list(want...)), got)
}

// assertEdit checks that an edit of a reply replaces old by new in what was sent, and nothing else.
func assertEdit[T any](t *testing.T, sent, old, new string, edit func(*T)) {
	t.Helper()
	require.Contains(t, sent, old)
	reply := decode[T](t, sent)
	edit(&reply)
	assertStored(t, reply, strings.Replace(sent, old, new, 1))
}

func TestRepliesAreStoredAsSent(t *testing.T) {
	assertStored(t, decode[chatMessage](t, chatCalls), chatCalls)
	assertStored(t, []any{decode[*chatMessage](t, chatText), openai.AssistantMessage("We have 17.")}, chatText, chatText)
	items := []string{itemReasoning, itemSearch, itemText, itemCall}
	assertStored(t, decode[[]outputItem](t, list(items...)), items...)
	assertStored(t, decode[outputItem](t, itemCall).AsAny(), itemCall)
	claude := claudeReply(blockThinking, blockSearch, blockCited, `{"type":"novel","novel":[]}`, blockCall)
	assertStored(t, decode[anthropic.Message](t, claude), claude)
	assertStored(t, decode[anthropic.BetaMessage](t, claude), claude)
}

func TestSparseRepliesAreAccepted(t *testing.T) {
	assertStored(t, decode[chatMessage](t, `{"content":"We have 17."}`), chatText)
	for _, sent := range []string{`{"role":"assistant","content":null}`, `{"role":"assistant"}`} {
		_, err := newChat(t).Append(t.Context(), decode[chatMessage](t, sent), nil)
		assert.NoError(t, err, sent)
	}
}

func TestEditsOfChat(t *testing.T) {
	assertEdit(t, chatCalls, "null", `"<é>"`, func(m *chatMessage) { m.Content = "<é>" })
	assertEdit(t, chatText, "We have 17.", "", func(m *chatMessage) { m.Content = "" })
	assertEdit(t, chatCalls, `\"sku\": \"A-19\"`, "", func(m *chatMessage) { m.ToolCalls[0].Function.Arguments = "{}" })
	assertEdit(t, chatCalls, `,"tool_calls":`+list(chatCall), "", func(m *chatMessage) { m.ToolCalls = m.ToolCalls[:0] })
	assertEdit(t, chatCalls, `"reasoning_content":"Hm.",`, "", func(m *chatMessage) { delete(m.JSON.ExtraFields, "reasoning_content") })
	assertEdit(t, chatCalls, "Hm.", "x", func(m *chatMessage) { m.JSON.ExtraFields["reasoning_content"] = respjson.NewField(`"x"`) })
	const audio = `,"audio":{"id":"a","transcript":"secret"}`
	assertEdit(t, `{"role":"assistant","content":"a"`+audio+`}`, audio, "", func(m *chatMessage) { m.Audio = openai.ChatCompletionAudio{} })
}

func TestEditsOfResponses(t *testing.T) {
	assertEdit(t, itemText, "We have 17.", "x", func(i *outputItem) { i.Content[0].Text = "x" })
	assertEdit(t, itemCall, `\"sku\": \"A-19\"`, "", func(i *outputItem) { i.Arguments.OfString = "{}" })
	assertEdit(t, itemCall, `{\"sku\": \"A-19\"}`, "", func(i *outputItem) { i.Arguments.OfString = "" })
	assertEdit(t, itemCall, `\"sku\": \"A-19\"`, "", func(i *outputItem) {
		i.Arguments = responses.ResponseOutputItemUnionArguments{OfString: "{}"}
	})
	assertEdit(t, itemCall, `"id":"fc_1",`, "", func(i *outputItem) { i.ID = "" })
	assertEdit(t, itemReasoning, `{"type":"summary_text","text":"Hm."}`, "", func(i *outputItem) { i.Summary = nil })
	assertEdit(t, itemSearch, "secret", "x", func(i *outputItem) { i.Action.Query = "x" })
}

func TestEditsOfClaude(t *testing.T) {
	sent := claudeReply(blockThinking, blockCited, blockCall)
	assertEdit(t, sent, "secret", "x", func(m *anthropic.Message) { m.Content[1].Text = "x" })
	assertEdit(t, sent, blockThinking+",", "", func(m *anthropic.Message) { m.Content = m.Content[1:] })
	assertEdit(t, sent, "A-19", "x", func(m *anthropic.Message) { m.Content[2].Input = []byte(`{"sku":"x"}`) })
	assertEdit(t, sent, `"sku":"A-19"`, "", func(m *anthropic.Message) { m.Content[2].Input = nil })
	assertEdit(t, sent, blockCited, blockText, func(m *anthropic.Message) {
		m.Content[1] = anthropic.ContentBlockUnion{Type: "text", Text: "We have 17."}
	})
	assertEdit(t, claudeReply(blockSearch), "secret", "x", func(m *anthropic.Message) {
		m.Content[0].Content.OfWebSearchResultBlockArray[0].Title = "x"
	})
	assertEdit(t, claudeReply(blockSearch), "secret", "", func(m *anthropic.Message) {
		m.Content[0].Content.OfWebSearchResultBlockArray[0].Title = ""
	})
}

func TestEditOfAStoredReplyIsCountedAgain(t *testing.T) {
	chat := newChat(t)
	_, err := chat.PutMessage(t.Context(), "m1", decode[chatMessage](t, chatText), nil)
	require.NoError(t, err)
	var reply chatMessage
	require.NoError(t, history(t, chat)[0].Decode(&reply))
	reply.Content = strings.Repeat("word ", 500)
	_, err = chat.PutMessage(t.Context(), "m1", reply, nil)
	require.NoError(t, err)
	require.Greater(t, history(t, chat)[0].TokenCount, int64(400))
}

func TestRepliesInsideOwnTypes(t *testing.T) {
	blocks := decode[anthropic.Message](t, claudeReply(blockThinking, blockCall)).Content
	want := `{"role":"assistant","content":` + list(blockThinking, blockCall) + `}`
	assertStored(t, map[string]any{"role": "assistant", "content": blocks}, want)
	assertStored(t, struct {
		Role    string `json:"role"`
		Content any    `json:"content"`
	}{"assistant", blocks}, want)

	type extended struct {
		*openai.ChatCompletionMessage
		ID        string `json:"id"`
		Content   string `json:"content"`
		Reasoning string `json:"reasoning_content,omitempty"`
	}
	assertStored(t, extended{decode[*chatMessage](t, chatCalls), "m1", "x", ""},
		`{"id":"m1","role":"assistant","content":"x","tool_calls":`+list(chatCall)+`}`)
}

func TestStreamOfChat(t *testing.T) {
	var stream openai.ChatCompletionAccumulator
	add := func(delta string) {
		require.True(t, stream.AddChunk(decode[openai.ChatCompletionChunk](t, `{"id":"c","choices":[{"index":0,"delta":`+delta+`}]}`)))
	}
	add(`{"role":"assistant","content":"We have "}`)
	add(`{"content":"17."}`)
	assertStored(t, stream.Choices[0].Message, chatText)
	const call = `"id":"call_1","type":"function","function":{"name":"clock","arguments":""}`
	add(`{"tool_calls":[{"index":0,` + call + `}]}`)
	assertStored(t, stream.Choices[0].Message, `{"role":"assistant","content":"We have 17.","tool_calls":[{`+call+`}]}`)
}

func TestStreamOfClaude(t *testing.T) {
	var reply anthropic.Message
	add := func(event string) {
		require.NoError(t, reply.Accumulate(decode[anthropic.MessageStreamEventUnion](t, event)))
	}
	add(`{"type":"message_start","message":` + claudeReply() + `}`)
	add(`{"type":"content_block_start","index":0,"content_block":{"type":"text","text":""}}`)
	add(`{"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":"We have 17."}}`)
	// The raw JSON of an interrupted stream lacks the text.
	assertStored(t, reply, claudeReply(blockText))
	add(`{"type":"content_block_stop","index":0}`)
	add(`{"type":"message_stop"}`)
	assertStored(t, reply, claudeReply(blockText))
}
