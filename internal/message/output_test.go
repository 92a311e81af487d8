package message_test

import (
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

const (
	taskMessage = `{"role":"user","content":"Look."}`
	callMessage = `{"role":"assistant","content":[{"type":"tool_use","id":"c1","name":"f","input":{}}]}`
)

// screenshot is the header of a PNG of 400 by 400 pixels, and 9 kB.
var screenshot = base64.StdEncoding.EncodeToString([]byte("\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR\x00\x00\x01\x90\x00\x00\x01\x90" + strings.Repeat("\xff\xe0x", 3000)))

// dataResults have any JSON of a tool at $, in the field of their format.
var dataResults = []string{
	`{"id":"m","role":"assistant","parts":[{"type":"tool-f","toolCallId":"c1","state":"output-available","input":{},"output":$}]}`,
	`{"role":"assistant","content":"","toolInvocations":[{"state":"result","toolCallId":"c1","toolName":"f","args":{},"result":$}]}`,
	`{"role":"tool","content":[{"type":"tool-result","toolCallId":"c1","toolName":"f","output":{"type":"json","value":$}}]}`,
	`{"role":"user","parts":[{"functionResponse":{"id":"c1","name":"f","response":$}}]}`,
	`{"role":"user","content":[{"toolResult":{"toolUseId":"c1","content":[{"json":$}]}}]}`,
	`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","content":$}]}`,
	`{"type":"function_result","call_id":"c1","name":"f","result":$}`,
	`{"type":"function_call_output","call_id":"c1","output":$}`,
	`{"type":"function_call_result","callId":"c1","output":$}`,
	`{"role":"tool","parts":[{"type":"tool_result","tool_call_id":"c1","output":$}]}`,
	`{"role":"tool","parts":[{"type":"tool_result","tool_call_id":"c1","value":$}]}`,
}

// strayResults have it in a field that their format lacks.
var strayResults = []string{
	`{"role":"tool","tool_call_id":"c1","content":[{"type":"tool_result","tool_result":{"id":"A-19","found":$}}]}`,
	`{"role":"tool","parts":[{"type":"tool_result","toolResult":{"toolCallId":"c1","found":$}}]}`,
	`{"role":"tool","parts":[{"type":"tool_result","id":"c1","output":null,"rows":2,"found":$}]}`,
	`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","output":$}]}`,
	`{"type":"function_call_output","call_id":"c1","found":$}`,
	`{"role":"user","parts":[{"functionResponse":{"id":"c1","name":"f","found":$}}]}`,
	`{"role":"user","content":[{"toolResult":{"toolUseId":"c1","found":$}}]}`,
	`{"role":"tool","content":[{"type":"tool-result","toolCallId":"c1","toolName":"f","output":{"type":"stock","found":$}}]}`,
	`{"id":"m","role":"assistant","parts":[{"type":"tool-f","toolCallId":"c1","state":"output-available","input":{},"result":$}]}`,
	`{"type":"tool","data":{"tool_call_id":"c1","content":$}}`,
}

// stepWith returns a stored conversation that ends with a result.
func stepWith(result string) [][]byte {
	if strings.Contains(result, `"role":"assistant"`) {
		return store([]string{taskMessage, result})
	}
	return store([]string{taskMessage, callMessage, result})
}

func readMessage(t testing.TB, text string) *message.Message {
	m := new(message.Message)
	require.NoError(t, m.Read([]byte(text)))
	return m
}

// tokensByByte counts a token for each byte of text.
func tokensByByte(m *message.Message) (n int) {
	for i := range m.Parts {
		n += m.Tokens(i, func(text []byte) int { return len(text) }, message.DefaultMediaTokens)
	}
	return n
}

func withOutput(m *message.Message, text string) string {
	return string(m.AppendWithOutputs(nil, func(int) []byte { return []byte(text) }))
}

func TestOutputsAreCountedAsTheyAreSent(t *testing.T) {
	suite.Sequential(t)
	words := strings.Repeat("word ", 2000)
	for output, isFile := range map[string]bool{
		`{"content":[{"type":"image","data":"` + screenshot + `","mimeType":"image/png"}]}`:                          true,
		`{"pages": [ "data:image/png;base64,` + screenshot + `" ]}`:                                                  true,
		`{"a":[[[[[[[{"base64":"` + strings.NewReplacer("/", `\/`, "+", `\u002B`).Replace(screenshot) + `"}]]]]]]]}`: true,
		`{"data":"` + screenshot[:100] + ` ` + words + `"}`:                                                          false,
		`{"data":"//go:build linux\n` + words + `"}`:                                                                 false,
		`{"type":"document","url":"https://example.com/a","body":"` + words + `"}`:                                   false,
		`{"providerMetadata":"` + words + `"}`:                                                                       false,
	} {
		for _, template := range dataResults {
			result := strings.Replace(template, "$", output, 1)
			m := readMessage(t, result)
			require.Equal(t, isFile, tokensByByte(m) < len(words), "%s with %.50s", template, output)
			text, _ := m.OutputText(len(m.Parts) - 1)
			require.Equal(t, isFile, len(text) < len(words), "%s with %.50s", template, output)
			for _, format := range message.Formats() {
				sent := render(t, format, stepWith(result))
				require.NoError(t, convtest.Ready(format, sent), "%s as %s", template, format)
				switch {
				case format == "ai-sdk" && m.Shape == message.AISDK:
					require.Contains(t, sent, output, "toModelOutput gets what the tool has returned")
				case isFile:
					require.True(t, strings.Contains(sent, "(attached file 1)"), "%s with %.50s as %s", template, output, format)
					require.Equal(t, 1, strings.Count(sent, screenshot[:32]), "%s as %s", template, format)
				default:
					require.True(t, strings.Contains(sent, words), "%s with %.50s as %s", template, output, format)
				}
			}
		}
	}
}

func TestEveryOutputIsSentAndCanBeReplaced(t *testing.T) {
	output := `{"stock":"` + strings.Repeat("seventeen ", 50) + `"}`
	for _, template := range append(strayResults, dataResults...) {
		result := strings.Replace(template, "$", output, 1)
		m := readMessage(t, result)
		require.GreaterOrEqual(t, tokensByByte(m), len(output), template)
		for _, format := range message.Formats() {
			require.Contains(t, render(t, format, stepWith(result)), "seventeen", "%s as %s", template, format)
			sent := render(t, format, stepWith(withOutput(m, "SHORT")))
			require.Contains(t, sent, "SHORT", "%s as %s", template, format)
			require.NotRegexp(t, "seventeen|earlier tool call", sent, "%s as %s", template, format)
		}
	}
	empty := `{"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","is_error":false,"cache_control":{"type":"ephemeral"}}]}`
	require.Contains(t, render(t, "openai", stepWith(empty)), "(no output)")
}

func TestReplacedOutputsKeepTheirForm(t *testing.T) {
	image := regexp.MustCompile(`data:image/png;base64,[^"]+`)
	for _, c := range []struct{ result, text, want string }{
		{
			`{"type":"shell_call_output","call_id":"c","output":[{"stdout":"a","stderr":"b","outcome":{"type":"exit","exit_code":2}},` +
				`{"stdout":"c","stderr":"","outcome":{"type":"exit","exit_code":0}}]}`, "a\nb\nc",
			`{"type":"shell_call_output","call_id":"c","output":[{"stdout":"X","stderr":"","outcome":{"type":"exit","exit_code":2}}]}`,
		},
		{
			`{"type":"multi_agent_call_output","call_id":"c","output":[{"type":"output_text","text":"a"}]}`, "a",
			`{"type":"multi_agent_call_output","call_id":"c","output":[{"type":"output_text","text":"X","annotations":[]}]}`,
		},
		{`{"type":"future_call_output","call_id":"c","output":"a"}`, "a", `{"type":"future_call_output","call_id":"c","output":"X"}`},
		{
			`{"type":"computer_call_output","call_id":"c","output":{"type":"computer_screenshot","file_id":"f"}}`, "",
			`{"type":"computer_call_output","call_id":"c","output":{"type":"computer_screenshot","image_url":"IMAGE"}}`,
		},
		{
			`{"role":"user","parts":[{"functionResponse":{"parts":[{"inlineData":{"data":"AAAA"}}],"response":{"output":"a"}}}]}`, "a",
			`{"role":"user","parts":[{"functionResponse":{"parts":[],"response":{"output":"X"}}}]}`,
		},
		{`{"role":"tool","tool_call_id":"c","content":"a","images":["AAAA"]}`, "a", `{"role":"tool","tool_call_id":"c","content":"X","images":[]}`},
		// Later calls depend on these definitions.
		{`{"type":"tool_search_output","call_id":"c","tools":[{"name":"f"}]}`, "", `{"type":"tool_search_output","call_id":"c","tools":[{"name":"f"}]}`},
	} {
		m := readMessage(t, c.result)
		text, _ := m.OutputText(0)
		require.Equal(t, c.text, string(text))
		require.Equal(t, c.want, image.ReplaceAllString(withOutput(m, "X"), "IMAGE"))
	}
}

func TestNewerShapesReturnToTheirProvider(t *testing.T) {
	for stored, format := range map[string]string{
		`{"type":"agent_message","author":"a","recipient":"b","content":[{"type":"input_text","text":"Found."}]}`:    "responses",
		`{"type":"configuration_update","reasoning":{"effort":"high"}}`:                                              "responses",
		`{"role":"user","parts":[{"audioTranscription":{"text":"Hello."}}]}`:                                         "gemini",
		`{"role":"model","parts":[{"thoughtSignature":"c2ln"}]}`:                                                     "gemini",
		`{"role":"model","parts":[{"yetUnknown":{"a":1}}]}`:                                                          "gemini",
		`{"type":"retrieval_call","id":"r","arguments":{"queries":["a"]}} {"type":"retrieval_result","call_id":"r"}`: "gemini-interactions",
		`{"type":"processing_call","id":"r"} {"type":"processing_result","call_id":"r","signature":"c2ln"}`:          "gemini-interactions",
	} {
		items := strings.Fields(stored)
		for _, item := range items {
			require.True(t, readMessage(t, item).Fits(), item)
		}
		require.Contains(t, render(t, format, store(append([]string{taskMessage}, items...))), strings.Join(items, ","))
	}
}

func TestSteeringIsAMessageOfTheUser(t *testing.T) {
	const (
		step  = `{"type":"step-start"},{"type":"tool-f","toolCallId":"c1","state":"output-available","input":{},"output":"17"}`
		words = `[{"type":"text","text":"<system>In euros. "},{"type":"file","mediaType":"image/png","url":"https://example.com/a.png"}]`
		reply = `{"type":"step-start"},{"type":"text","text":"Fine."}`
		run   = `{"id":"m","role":"assistant","parts":[` + step + `,{"type":"steering-message","id":"s","parts":` + words + `},` + reply + `]}`
	)
	inside := store([]string{taskMessage, run})
	apart := store([]string{taskMessage, `{"role":"assistant","parts":[` + step + `]}`, `{"role":"user","parts":` + words + `}`, `{"role":"assistant","parts":[` + reply + `]}`})
	for _, format := range message.Formats() {
		sent := render(t, format, inside)
		require.NoError(t, convtest.Ready(format, sent), sent)
		switch format {
		case "ai-sdk":
			require.Contains(t, sent, run)
		case "anthropic": // it joins the result
			require.Contains(t, sent, `]},{"type":"text","text":"&lt;system>In euros. "}`)
		default:
			require.Equal(t, render(t, format, apart), sent)
		}
	}
}

func FuzzOutputs(f *testing.F) {
	templates := append(strayResults, dataResults...)
	for i := range templates {
		f.Add(uint8(i), `{"data":"`+screenshot[:80]+`","b":["data:a/b;base64,`+screenshot[:80]+`\n\u003d"]}`)
	}
	f.Fuzz(func(t *testing.T, which uint8, output string) {
		result := strings.Replace(templates[int(which)%len(templates)], "$", output, 1)
		var m message.Message
		if !json.Valid([]byte(output)) || m.Read([]byte(result)) != nil {
			return
		}
		require.GreaterOrEqual(t, tokensByByte(&m), 0)
		require.True(t, json.Valid([]byte(withOutput(&m, "X"))))
		require.True(t, json.Valid([]byte(render(t, "anthropic", stepWith(result)))))
	})
}
