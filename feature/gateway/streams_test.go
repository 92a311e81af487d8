package gateway

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/internal/sse"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

func newProtocols() []protocol {
	return []protocol{&chatReply{}, &anthropicReply{}, &responsesReply{id: "resp_1"}}
}

// feed gives a stream to p byte by byte, and returns the messages to store.
func feed(p protocol, stream string) (stored [][]byte, err error) {
	events := sse.NewReader(iotest.OneByteReader(strings.NewReader(stream)), 1<<20)
	for s := (step{}); s.phase != ended; {
		e, err := nextEvent(events)
		if err == nil {
			s, err = p.add(e, jsonscan.ParseTree(e.Data))
		}
		if err != nil {
			return nil, err
		}
	}
	stored, _ = p.reply()
	return stored, nil
}

func events(data ...string) string {
	return ": comment\r\n\r\ndata:" + strings.Join(data, "\r\n\r\ndata: ") + "\n"
}

func chatStream(deltas ...string) string {
	for i, delta := range deltas {
		deltas[i] = `{"choices":[{"delta":` + delta + `}]}`
	}
	return events(append(deltas, `{"choices":[{"finish_reason":"stop"}]}`, "[DONE]")...)
}

var streamCases = []struct {
	protocol     int
	stream, want string
}{
	{0, chatStream(`{"role":"assistant","content":null,"reasoning":"h"}`, `{"role":"assistant","reasoning":"m","content":"\ud83d"}`, `{"content":"\ude00"}`),
		`{"role":"assistant","content":"😀","reasoning":"hm"}`},
	{0, chatStream(`{"tool_calls":[{"index":0,"id":"a","function":{"name":"f","arguments":"{"}},{"index":1,"id":"b","function":{"name":"g"}}]}`,
		`{"tool_calls":[{"index":0,"id":"","function":{"name":"f","arguments":"}"}}]}`, `{"tool_calls":[{"index":0,"id":"c","extra":1}]}`),
		`{"role":"assistant","tool_calls":[{"id":"a","function":{"name":"f","arguments":"{}"}},{"id":"b","function":{"name":"g"}},{"id":"c","extra":1}]}`},
	{0, chatStream(`{"content":[{"type":"thinking","thinking":[]},{"type":"text","text":"a"}]}`, `{"content":"b"}`, `{"content":[{"type":"text","text":"c"}]}`),
		`{"role":"assistant","content":"abc"}`},
	{1, events(`{"type":"message_start"}`, `{"type":"content_block_start","index":0,"content_block":{"type":"thinking","thinking":"","signature":""}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"thinking_delta","thinking":"hm"}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"signature_delta","signature":"s"}}`,
		`{"type":"content_block_start","index":1,"content_block":{"type":"text","text":"a","citations":null}}`,
		`{"type":"content_block_delta","index":1,"delta":{"type":"citations_delta","citation":{"n":1}}}`,
		`{"type":"content_block_start","index":2,"content_block":{"type":"tool_use","input":{}}}`,
		`{"type":"content_block_delta","index":2,"delta":{"partial_json":"{\"n\":"}}`, `{"type":"content_block_delta","index":2,"delta":{"partial_json":"1}"}}`,
		`{"type":"content_block_start","index":3,"content_block":{"type":"tool_use","input":{}}}`,
		`{"type":"content_block_delta","index":3,"delta":{"partial_json":"{\"cut"}}`, `{"type":"message_stop"}`),
		`{"role":"assistant","content":[{"type":"thinking","thinking":"hm","signature":"s"},{"type":"text","text":"a","citations":[{"n":1}]},
		{"type":"tool_use","input":{"n":1}}]}`},
	{2, events(`{"type":"response.output_item.done","item":{"type":"reasoning","id":"rs_1"}}`, `{"type":"response.completed","response":{"output":[]}}`),
		`{"type":"reasoning","id":"rs_1","metadata":{"response":{"inputs":0,"outputs":1,"fields":{"id":"resp_1","store":false}}}}`},
	{0, chatStream(`{"tool_calls":[{"id":"","function":{"name":"f","arguments":"{}"}},{"id":"","function":{"name":"g","arguments":"{"}}]}`,
		`{"tool_calls":[{"function":{"name":"g","arguments":"}"}}]}`, `{"tool_calls":[{"function":{"name":"g","arguments":"{\"cut"}}]}`),
		`{"role":"assistant","tool_calls":[{"id":"","function":{"name":"f","arguments":"{}"}},{"id":"","function":{"name":"g","arguments":"{}"}},
		{"function":{"name":"g","arguments":"{}"}}]}`},
	{0, events(`{"choices":[{"delta":{"content":"a"}}]}`, "[DONE]"), ""},
	{0, events(`{"choices":[{"delta":{"content":"a"}}],"usage":{}}`, "[DONE]"), ""},
	{0, events(`{"choices":[{"delta":{"content":"a"}}]}`, `{"choices":[],"usage":{}}`, "[DONE]"), `{"role":"assistant","content":"a"}`},
	{0, events(`{"choices":[{"delta":{"content":"a"}}]}`, `{"choices":[],"usage":{}}`, `{"choices":[{"delta":{"content":"b"}}]}`, "[DONE]"), ""},
	{0, events(`{"choices":[{"delta":{"audio":{"transcript":"a"}}}]}`, `{"choices":[],"usage":{}}`, `{"choices":[{"delta":{"audio":{"expires_at":1}}}]}`, "[DONE]"),
		`{"role":"assistant","content":"","audio":{"transcript":"a","expires_at":1}}`},
	{1, events(`{"type":"message_start"}`, `{"type":"content_block_start","index":0,"content_block":{"type":"thinking"}}`,
		`{"type":"content_block_stop","index":0,"incomplete":true}`, `{"type":"content_block_start","index":0,"content_block":{"type":"fallback"}}`,
		`{"type":"content_block_start","index":1,"content_block":{"type":"text"}}`, `{"type":"content_block_delta","index":1,"delta":{"text":"a"}}`,
		`{"type":"message_stop"}`), `{"role":"assistant","content":[{"type":"fallback"},{"type":"text","text":"a"}]}`},
	// A known delta adds only its own fields, also to a block of an unknown type. An unknown delta adds all.
	{1, events(`{"type":"message_start"}`, `{"type":"content_block_start","index":0,"content_block":{"type":"thinking","thinking":""}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"thinking_delta","thinking":"hm","estimated_tokens":50}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"mood_delta","mood":"calm"}}`,
		`{"type":"content_block_start","index":1,"content_block":{"type":"note","text":"a"}}`,
		`{"type":"content_block_delta","index":1,"delta":{"type":"text_delta","text":"b","padding":"xx"}}`, `{"type":"message_stop"}`),
		`{"role":"assistant","content":[{"type":"thinking","thinking":"hm","mood":"calm"},{"type":"note","text":"ab"}]}`},
	// A block that is announced and then streamed is stored once.
	{1, events(`{"type":"message_start","message":{"content":[{"type":"text","text":""}]}}`,
		`{"type":"content_block_start","index":0,"content_block":{"type":"text","text":"a"}}`, `{"type":"message_stop"}`),
		`{"role":"assistant","content":[{"type":"text","text":"a"}]}`},
}

func TestStreamsBecomeMessages(t *testing.T) {
	for _, c := range streamCases {
		stored, err := feed(newProtocols()[c.protocol], c.stream)
		if c.want == "" {
			require.ErrorIs(t, err, codeUpstream, c.stream)
			continue
		}
		require.NoError(t, err, c.stream)
		require.JSONEq(t, "["+c.want+"]", string(jsonscan.AppendList(nil, stored)))
	}
}

func FuzzStream(f *testing.F) {
	for _, c := range streamCases {
		f.Add(c.stream)
	}
	f.Fuzz(func(t *testing.T, stream string) {
		for _, p := range newProtocols() {
			stored, _ := feed(p, stream)
			require.True(t, json.Valid(jsonscan.AppendList(nil, stored)), "%s", stored)
		}
	})
}

func FuzzResponseID(f *testing.F) {
	f.Add(newResponseID("chat-1", 300).String())
	f.Fuzz(func(t *testing.T, text string) {
		if id, ok := parseResponseID(text); ok {
			again, _ := parseResponseID(id.String())
			require.Equal(t, id, again)
		}
	})
}

func FuzzWithoutExtras(f *testing.F) {
	for _, sample := range convtest.Samples() {
		f.Add([]byte(sample.Message))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		fields := jsonscan.ParseFields(text)
		for _, d := range []ladder.Detail{ladder.PlainButLoop, ladder.Plain} {
			kept, _ := withoutExtras([][]byte{fields.Encode()}, d)
			require.True(t, json.Valid(jsonscan.AppendList(nil, kept)))
			if fields.Text("role") == "user" {
				require.Equal(t, [][]byte{fields.Encode()}, kept)
			}
		}
	})
}
