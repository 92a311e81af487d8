package message

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// bytesRead counts a message with one token for each byte, without the framing of its tool parts.
func bytesRead(t *testing.T, json string) (n int) {
	t.Helper()
	var m Message
	require.NoError(t, m.Read([]byte(json)), json)
	for i, p := range m.Parts {
		n += m.Tokens(i, func(text []byte) int { return len(text) }, 1000)
		call, result := framing(p.Shape)
		n -= map[Kind]int{KindCall: call, KindResult: result, KindCallResult: call + result}[p.Kind]
	}
	return n
}

func TestMeterCountsWhatTheModelReads(t *testing.T) {
	suite.Sequential(t)
	// 410 tokens.
	photo := base64.StdEncoding.EncodeToString(append(files(t)["png"], make([]byte, 50_000)...))
	const call, output = len(`f{"a":"b"}`), len("1\n2")
	for json, want := range map[string]int{
		`{"role":"assistant","tool_calls":[{"id":"call_1","type":"function","function":{"name":"f","arguments":"{\"a\":\"b\"}"}}]}`:          call,
		`{"type":"function_call","id":"fc_1","call_id":"call_1","name":"f","arguments":"{\"a\":\"b\"}","status":null}`:                       call,
		`{"role":"assistant","content":[{"type":"tool_use","id":"t1","name":"f","input":{"a": "b"}}]}`:                                       call,
		`{"role":"assistant","content":[{"toolUse":{"toolUseId":"t1","name":"f","input":{"a":"b"}}}]}`:                                       call,
		`{"role":"model","parts":[{"functionCall":{"name":"f","args":{"a":"b"}},"thoughtSignature":"c2ln"}]}`:                                call,
		`{"role":"assistant","parts":[{"type":"dynamic-tool","toolName":"f","input":{"a":"b"},"state":"output-available","output":"1\n2"}]}`: call + output,

		`{"role":"tool","tool_call_id":"c1","content":[{"type":"text","text":"1\n2"}]}`:                                   output,
		`{"type":"function_call_output","call_id":"call_1","output":"1\n2"}`:                                              output,
		`{"role":"user","content":[{"type":"tool_result","tool_use_id":"t1","content":[{"type":"text","text":"1\n2"}]}]}`: output,
		`{"role":"user","content":[{"toolResult":{"toolUseId":"t1","content":[{"text":"1\n2"}]}}]}`:                       output,
		`{"role":"tool","content":[{"type":"tool-result","toolCallId":"c1","output":{"type":"text","value":"1\n2"}}]}`:    output,
		`{"type":"function_call_output","call_id":"c","output":[{"text":"a","n":1}]}`:                                     len(`[{"text":"a","n":1}]`),

		`{"role":"user","content":[{"type":"tool_result","tool_use_id":"t1","content":[{"type":"image","source":{"data":"` + photo + `"}}]}]}`: 410,
		`{"role":"user","parts":[{"functionResponse":{"name":"f","response":{},"parts":[{"inlineData":{"data":"` + photo + `"}}]}}]}`:          412,
		`{"type":"computer_call_output","call_id":"c","output":{"type":"computer_screenshot","image_url":"https://example.com/a.png"}}`:        1000,
		`{"role":"user","content":"","images":["` + photo + `"]}`:                                                                              410,

		`{"role":"assistant","content":[{"type":"thinking","thinking":"1\n2","signature":"c2ln"},{"type":"redacted_thinking","data":"c2ln"}]}`: output,
		`{"type":"reasoning","id":"rs_1","summary":[{"type":"summary_text","text":"1\n2"}],"encrypted_content":"c2ln"}`:                        output,
	} {
		require.Equal(t, want, bytesRead(t, json), "%.150s", json)
	}
}

// packedPDF returns a PDF whose pages are in two compressed object streams.
func packedPDF(pagesEach int) []byte {
	file := bytes.NewBufferString("%PDF-1.5\n1 0 obj<</Type /Pages>>endobj\n")
	for range 2 {
		file.WriteString("2 0 obj<</Type/ObjStm/Filter/FlateDecode>>stream\r\n")
		z, _ := zlib.NewWriterLevel(file, zlib.BestCompression)
		// Without the spaces, a single page would be stored uncompressed.
		z.Write([]byte(strings.Repeat("<</Type /Page/Parent 1 0 R>>", pagesEach) + strings.Repeat(" ", 96)))
		z.Close()
		file.WriteString("\nendstream endobj\n")
	}
	return file.Bytes()
}

func TestPDFObjectStreams(t *testing.T) {
	suite.Sequential(t)
	for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.RawURLEncoding} {
		m, _ := ReadMedia(encoding.AppendEncode(nil, packedPDF(55)))
		require.Equal(t, 110, m.Pages)
	}
	m, _ := ReadMedia(base64.StdEncoding.AppendEncode(nil, packedPDF(inflatedMost/20)))
	require.Less(t, m.Pages, inflatedMost/20, "no more than inflatedMost bytes are inflated")
}

func TestLimitInflation(t *testing.T) {
	// count returns the tokens of a file, as an element of Ollama's "images".
	count := func(m *Message, file []byte) int {
		require.NoError(t, m.Read([]byte(`{"role":"user","images":["`+base64.StdEncoding.EncodeToString(file)+`"]}`)))
		return m.Tokens(0, func(text []byte) int { return len(text) }, DefaultMediaTokens)
	}
	var unlimited, limited Message
	limited.LimitInflation(0)
	// Each stream has a price, however little is in it.
	const affordable = inflatedBase / streamCost / 2
	file := packedPDF(1)
	for range affordable - 1 {
		require.Equal(t, 2*tokensPerPage, count(&limited, file))
	}
	require.Equal(t, DefaultMediaTokens, count(&limited, file))
	require.Equal(t, tokensPerPage, count(&limited, []byte("%PDF-1.4 <</Type/Page>>")), "nothing to inflate")
	for range 2 * affordable {
		require.Equal(t, 2*tokensPerPage, count(&unlimited, file))
	}
	limited.LimitInflation(8 << 20)
	require.EqualValues(t, inflatedRequestMost, limited.inflation.left)
}

func TestRenderingInflatesNothing(t *testing.T) {
	file := append([]byte("%PDF-x"), packedPDF(1000)...)
	image := File{Type: quoted("image/png"), Data: quoted(base64.StdEncoding.EncodeToString(file))}
	require.Less(t, testing.AllocsPerRun(1, func() { image.count() }), 5.0)
}

func FuzzPDF(f *testing.F) {
	f.Add(packedPDF(2))
	f.Fuzz(func(t *testing.T, file []byte) {
		m, _ := ReadMedia(base64.StdEncoding.AppendEncode(nil, append([]byte("%PDF-"), file...)))
		require.Positive(t, m.Pages)
	})
}
