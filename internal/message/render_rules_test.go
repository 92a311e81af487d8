package message_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

// renderRules has one conversation for each rule that a format brings.
var renderRules = []struct {
	name, to string
	sent     []string
	want     string
}{
	{"spaces and unknown members stay", "openai",
		[]string{`{"role": "assistant",  "tool_calls" : [ {"id":"c","type":"function","function":{"name":"f","arguments":"{}"}} ], "vendor":1, "content":null}`},
		`{"messages":[{"role": "assistant",  "tool_calls" : [ {"id":"c","type":"function","function":{"name":"f","arguments":"{}"}} ], "vendor":1, "content":null}]}`},
	{"members of an application go", "openai",
		[]string{`{"id":"7","role":"user","content":"Hi","metadata":{"a":1},"createdAt":1}`},
		`{"messages":[{"role":"user","content":"Hi"}]}`},
	{"an answer of Anthropic's, stored with all its members", "anthropic",
		[]string{`{"id":"msg_1","type":"message","role":"assistant","model":"claude","content":[{"type":"text","text":"Hi"}],"usage":{}}`},
		`{"messages":[{"role":"assistant","content":[{"type":"text","text":"Hi"}]}]}`},
	{"a foreign signature goes with its reasoning", "anthropic",
		[]string{`{"role":"assistant","content":[{"reasoningContent":{"reasoningText":{"text":"Hm.","signature":"c2ln"}}},{"text":"Yes."}]}`},
		`{"messages":[{"role":"assistant","content":[{"type":"text","text":"Yes."}]}]}`},
	{"one's own comes back from the ai-sdk", "anthropic",
		[]string{`{"role":"assistant","content":[{"type":"reasoning","text":"Hm.","providerOptions":{"anthropic":{"signature":"c2ln"}}},{"type":"text","text":"Yes."}]}`},
		`{"messages":[{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"c2ln"},{"type":"text","text":"Yes."}]}]}`},
	{"and goes to it", "ai-sdk-model",
		[]string{`{"role":"assistant","content":[{"type":"redacted_thinking","data":"eA=="},{"type":"text","text":"Yes."}]}`},
		`{"messages":[{"role":"assistant","content":[{"type":"reasoning","text":"","providerOptions":{"anthropic":{"redactedData":"eA=="}}},{"type":"text","text":"Yes."}]}]}`},
	{"results of parallel calls that were stored apart", "anthropic",
		[]string{
			`{"role":"assistant","content":[{"type":"tool_use","id":"a","name":"f","input":{}},{"type":"tool_use","id":"b","name":"f","input":{}}]}`,
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"b","content":"2"}]}`,
			`{"role":"user","content":"Hurry."}`,
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":"1"}]}`,
		},
		`{"messages":[{"role":"assistant","content":[{"type":"tool_use","id":"a","name":"f","input":{}},{"type":"tool_use","id":"b","name":"f","input":{}}]},` +
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"b","content":"2"},{"type":"tool_result","tool_use_id":"a","content":"1"}]},{"role":"user","content":"Hurry."}]}`},
	{"ids: unfit, repeated, missing", "anthropic",
		[]string{
			`{"role":"assistant","tool_calls":[{"id":"f:0","function":{"name":"f.g","arguments":"[1]"}}]}`, `{"role":"tool","tool_call_id":"f:0","content":"1"}`,
			`{"role":"assistant","parts":[{"type":"tool_call","id":"x","name":"f"}]}`, `{"role":"tool","parts":[{"type":"tool_result","tool_call_id":"x","output":"2"}]}`,
			`{"role":"assistant","parts":[{"type":"tool_call","id":"x","name":"f"}]}`, `{"role":"tool","parts":[{"type":"tool_result","tool_call_id":"x","output":"3"}]}`,
			`{"role":"model","parts":[{"functionCall":{"name":"f"}}]}`, `{"role":"user","parts":[{"functionResponse":{"name":"f","response":{"output":"4"}}}]}`,
		},
		`{"messages":[{"role":"assistant","content":[{"type":"tool_use","id":"call_1_0","name":"f_g","input":{"input":"[1]"}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"call_1_0","content":[{"type":"text","text":"1"}]}]},` +
			`{"role":"assistant","content":[{"type":"tool_use","id":"x","name":"f","input":{}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"x","content":[{"type":"text","text":"2"}]}]},` +
			`{"role":"assistant","content":[{"type":"tool_use","id":"call_5_0","name":"f","input":{}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"call_5_0","content":[{"type":"text","text":"3"}]}]},` +
			`{"role":"assistant","content":[{"type":"tool_use","id":"call_7_0","name":"f","input":{}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"call_7_0","content":[{"type":"text","text":"4"}]}]}]}`},
	{"an id that some of the ai-sdk's providers refuse", "ai-sdk-model",
		[]string{`{"role":"assistant","tool_calls":[{"id":"functions.f:0","function":{"name":"f","arguments":"{}"}}]}`, `{"role":"tool","tool_call_id":"functions.f:0","content":"1"}`},
		`{"messages":[{"role":"assistant","content":[{"type":"tool-call","toolCallId":"call_1_0","toolName":"f","input":{}}]},{"role":"tool","content":[{"type":"tool-result","toolCallId":"call_1_0","toolName":"f","output":{"type":"text","value":"1"}}]}]}`},
	{"items of one answer become one message", "openai",
		[]string{
			`{"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"gAAA"}`,
			`{"type":"message","role":"assistant","content":[{"type":"output_text","text":"Let me see."}]}`,
			`{"type":"function_call","call_id":"a","name":"f","arguments":"{\"q\":\"\\\"\"}"}`,
			`{"type":"function_call","call_id":"b","name":"f","arguments":"{}"}`,
		},
		`{"messages":[{"role":"assistant","content":"Let me see.","tool_calls":[{"id":"a","type":"function","function":{"name":"f","arguments":"{\"q\":\"\\\"\"}"}},{"id":"b","type":"function","function":{"name":"f","arguments":"{}"}}]}]}`},
	{"a call that was given up takes its reasoning along", "responses",
		[]string{`{"role":"user","content":"Look."}`, `{"type":"reasoning","id":"rs_1","summary":[]}`, `{"type":"function_call","id":"fc_1","call_id":"a","name":"f","arguments":"{}"}`, `{"role":"user","content":"Stop."}`},
		`{"messages":[{"role":"user","content":"Look."},{"role":"user","content":"Stop."}]}`},
	{"a picture from a tool follows as the user's", "openai",
		[]string{
			`{"role":"assistant","content":[{"type":"tool_use","id":"a","name":"shot","input":{}}]}`,
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":[{"type":"image","source":{"type":"base64","media_type":"image/png","data":"iVBO"}}]}]}`,
		},
		`{"messages":[{"role":"assistant","content":null,"tool_calls":[{"id":"a","type":"function","function":{"name":"shot","arguments":"{}"}}]},{"role":"tool","tool_call_id":"a","content":"(the output is attached to the next user message)"},` +
			`{"role":"user","content":[{"type":"image_url","image_url":{"url":"data:image/png;base64,iVBO"}}]}]}`},
	{"and so does one that the model made", "bedrock",
		[]string{`{"role":"user","parts":[{"text":"Draw."}]}`, `{"role":"model","parts":[{"inlineData":{"mimeType":"image/png","data":"iVBO"}}]}`, `{"role":"user","parts":[{"text":"Bluer."}]}`},
		`{"messages":[{"role":"user","content":[{"text":"Draw."},{"image":{"format":"png","source":{"bytes":"iVBO"}}},{"text":"Bluer."}]}]}`},
	{"a file that the provider does not take", "anthropic",
		[]string{`{"role":"user","content":[{"type":"input_audio","input_audio":{"data":"UklG","format":"wav"}}]}`},
		`{"messages":[{"role":"user","content":[{"type":"text","text":"(a file that cannot be shown: file.wav)"}]}]}`},
	{"system messages stand apart, with their cache points", "anthropic",
		[]string{`{"role":"system","content":[{"type":"text","text":"Be kind.","cache_control":{"type":"ephemeral"}}]}`, `{"role":"user","content":"Hi"}`},
		`{"system":[{"type":"text","text":"Be kind.","cache_control":{"type":"ephemeral"}}],"messages":[{"role":"user","content":"Hi"}]}`},
	{"Gemini's, too", "gemini", []string{`{"role":"developer","content":"Be kind."}`, `{"role":"user","content":"Hi"}`},
		`{"system":{"parts":[{"text":"Be kind."}]},"messages":[{"role":"user","parts":[{"text":"Hi"}]}]}`},
	{"only the first of parallel calls has a signature", "gemini",
		[]string{`{"role":"assistant","content":[{"type":"tool_use","id":"a","name":"f","input":{}},{"type":"tool_use","id":"b","name":"g","input":{"x":1}}]}`},
		`{"messages":[{"role":"model","parts":[{"functionCall":{"name":"f","args":{}},"thoughtSignature":"skip_thought_signature_validator"},{"functionCall":{"name":"g","args":{"x":1}}}]}]}`},
	{"a type that Gemini does not know", "gemini",
		[]string{`{"role":"model","parts":[{"type":"functionCall","functionCall":{"name":"f","args":{}},"thoughtSignature":"c2ln"}]}`},
		`{"messages":[{"role":"model","parts":[{"functionCall":{"name":"f","args":{}},"thoughtSignature":"c2ln"}]}]}`},
	{"UIMessages need an id, and steps between rounds of calls", "ai-sdk",
		[]string{
			`{"role":"user","content":"Hi"}`, `{"role":"assistant","tool_calls":[{"id":"a","function":{"name":"f","arguments":"{}"}}]}`, `{"role":"tool","tool_call_id":"a","content":"1"}`,
			`{"role":"assistant","content":"One."}`,
		},
		`{"messages":[{"id":"msg_1","role":"user","parts":[{"type":"text","text":"Hi"}]},{"id":"msg_2","role":"assistant","parts":[` +
			`{"type":"dynamic-tool","toolName":"f","toolCallId":"a","input":{},"state":"output-available","output":"1"},{"type":"step-start"},{"type":"text","text":"One."}]}]}`},
	{"an ai-sdk answer whose call was never approved", "ai-sdk",
		[]string{`{"id":"a","role":"assistant","parts":[{"type":"text","text":"May I?"},{"type":"tool-rm","toolCallId":"c","state":"approval-requested","input":{},"approval":{"id":"x"}}]}`, `{"id":"u","role":"user","parts":[{"type":"text","text":"No."}]}`},
		`{"messages":[{"id":"a","role":"assistant","parts":[{"type":"text","text":"May I?"}]},{"id":"u","role":"user","parts":[{"type":"text","text":"No."}]}]}`},
	{"a call that the user has just approved", "ai-sdk-model",
		[]string{`{"id":"a","role":"assistant","parts":[{"type":"tool-rm","toolCallId":"c","state":"approval-responded","input":{},"approval":{"id":"x","approved":true}}]}`},
		`{"messages":[{"role":"assistant","content":[{"type":"tool-approval-request","approvalId":"x","toolCallId":"c"},{"type":"tool-call","toolCallId":"c","toolName":"rm","input":{}}]},` +
			`{"role":"tool","content":[{"type":"tool-approval-response","approvalId":"x","approved":true}]}]}`},
	{"reasoning without words", "ai-sdk-model",
		[]string{`{"role":"assistant","content":[{"reasoningContent":{"reasoningText":{"text":"","signature":"c2ln"}}},{"text":"Yes.","type":null}]}`},
		`{"messages":[{"role":"assistant","content":[{"type":"reasoning","text":"","providerOptions":{"bedrock":{"signature":"c2ln"}}},{"type":"text","text":"Yes."}]}]}`},
	{"blocks that Bedrock refuses", "bedrock",
		[]string{`{"role":"assistant","content":[{"text":"Yes.","type":null},{"text":"No.","annotations":[]}]}`},
		`{"messages":[{"role":"assistant","content":[{"text":"Yes."},{"text":"No."}]}]}`},
	{"a part of the application's own", "bedrock",
		[]string{`{"role":"user","content":[{"type":"text","text":"Hi"},{"type":"sticker","image":"cat.png"}]}`},
		`{"messages":[{"role":"user","content":[{"text":"Hi"}]}]}`},
	{"and another", "ai-sdk-model",
		[]string{`{"role":"user","parts":[{"type":"text","text":"Hi"},{"type":"image","url":"cat.png"},{"type":"sticker","data":"cat"}]}`},
		`{"messages":[{"role":"user","content":[{"type":"text","text":"Hi"}]}]}`},
	{"calls without ids, as Ollama has them", "openai",
		[]string{`{"role":"assistant","content":"","tool_calls":[{"function":{"name":"f","arguments":{"x":1}}}]}`, `{"role":"tool","tool_name":"f","content":"1"}`},
		`{"messages":[{"role":"assistant","content":null,"tool_calls":[{"id":"call_1_0","type":"function","function":{"name":"f","arguments":"{\"x\":1}"}}]},{"role":"tool","tool_call_id":"call_1_0","content":"1"}]}`},
	{"nothing but a part of the application's own", "openai",
		[]string{`{"role":"user","parts":[{"type":"sticker","id":7}]}`, `{"role":"user","parts":[{"type":"text","text":""}]}`},
		`{"messages":[{"role":"user","content":"(a part that cannot be shown: sticker)"}]}`},
	{"two documents of the same name", "bedrock",
		[]string{`{"role":"user","content":[{"type":"file","file":{"filename":"a_1.pdf","file_data":"JVBE"}},{"type":"file","file":{"filename":"a_1.pdf","file_data":"JVBE"}},{"type":"text","text":"Compare."}]}`},
		`{"messages":[{"role":"user","content":[{"document":{"format":"pdf","name":"a-1-pdf-1-0","source":{"bytes":"JVBE"}}},{"document":{"format":"pdf","name":"a-1-pdf-1-1","source":{"bytes":"JVBE"}}},{"text":"Compare."}]}]}`},
	{"Gemini wants results alone", "gemini",
		[]string{`{"role":"assistant","content":[{"type":"tool_use","id":"a","name":"f","input":{}}]}`, `{"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":"1"},{"type":"text","text":"Hurry."}]}`},
		`{"messages":[{"role":"model","parts":[{"functionCall":{"name":"f","args":{}},"thoughtSignature":"skip_thought_signature_validator"}]},{"role":"user","parts":[{"functionResponse":{"name":"f","response":{"output":"1"}}}]},{"role":"user","parts":[{"text":"Hurry."}]}]}`},
	{"a refusal", "anthropic",
		[]string{`{"role":"user","content":"Hi"}`, `{"role":"assistant","content":null,"refusal":"No."}`, `{"type":"message","role":"assistant","content":[{"type":"refusal","refusal":"No!"}]}`},
		`{"messages":[{"role":"user","content":"Hi"},{"role":"assistant","content":[{"type":"text","text":"No."},{"type":"text","text":"No!"}]}]}`},
	{"a picture of the screen", "anthropic",
		[]string{`{"type":"computer_call","call_id":"a","action":{"type":"screenshot"}}`, `{"type":"computer_call_output","call_id":"a","output":{"type":"computer_screenshot","image_url":"data:image/png;base64,iVBO"}}`},
		`{"messages":[{"role":"assistant","content":[{"type":"tool_use","id":"a","name":"computer","input":{"type":"screenshot"}}]},` +
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":[{"type":"image","source":{"type":"base64","media_type":"image/png","data":"iVBO"}}]}]}]}`},
	{"a picture that OpenAI's model made", "openai",
		[]string{`{"role":"user","content":"Draw."}`, `{"type":"image_generation_call","id":"ig_1","status":"completed","result":"iVBORw0KGgo="}`},
		`{"messages":[{"role":"user","content":"Draw."},{"role":"user","content":[{"type":"image_url","image_url":{"url":"data:image/png;base64,iVBORw0KGgo="}}]}]}`},
	{"files that are kept at another provider", "openai",
		[]string{`{"role":"user","parts":[{"text":"Look."},{"fileData":{"mimeType":"image/png","fileUri":"gs://b/a.png"}},{"fileData":{"mimeType":"image/png","fileUri":"https://example.com/a.png"}}]}`},
		`{"messages":[{"role":"user","content":[{"type":"text","text":"Look."},{"type":"image_url","image_url":{"url":"https://example.com/a.png"}}]}]}`},
	{"a system message in the middle stays there", "anthropic",
		[]string{`{"role":"system","content":"Be kind."}`, `{"role":"user","content":"Hi"}`, `{"role":"system","content":"It is late."}`, `{"role":"user","content":"Bye"}`},
		`{"system":[{"type":"text","text":"Be kind."}],"messages":[{"role":"user","content":"Hi"},{"role":"user","content":[{"type":"text","text":"<system>It is late.</system>"}]},{"role":"user","content":"Bye"}]}`},
	{"empty texts and answers go", "bedrock",
		[]string{`{"role":"user","content":"Hi"}`, `{"role":"assistant","content":""}`, `{"role":"assistant","parts":[]}`, `{"role":"assistant","content":" \n"}`, `{"role":"user","content":"Hello?"}`},
		`{"messages":[{"role":"user","content":[{"text":"Hi"},{"text":"Hello?"}]}]}`},
	{"parts of this API, without ids", "responses",
		[]string{
			`{"role":"assistant","parts":[{"type":"text","text":"Checking now..."},{"type":"tool_call","name":"lookup","payload":{"sku":"A-19"}}]}`,
			`{"role":"tool","parts":[{"type":"tool_result","output":"17 pieces"}]}`,
		},
		`{"messages":[{"role":"assistant","content":"Checking now..."},{"type":"function_call","call_id":"call_1_1","name":"lookup","arguments":"{\"sku\":\"A-19\"}"},` +
			`{"type":"function_call_output","call_id":"call_1_1","output":"17 pieces"}]}`},
	{"nothing", "openai", nil, `{"messages":[]}`},
	{"an assistant's greeting", "bedrock",
		[]string{`{"role":"system","content":"Be kind."}`, `{"role":"assistant","content":"Hello!"}`, `{"role":"user","content":"Hi"}`},
		`{"system":[{"text":"Be kind."}],"messages":[{"role":"user","content":[{"text":"(The conversation begins.)"}]},` +
			`{"role":"assistant","content":[{"text":"Hello!"}]},{"role":"user","content":[{"text":"Hi"}]}]}`},
	{"calls that still run", "responses",
		[]string{`{"role":"user","content":"Look."}`, `{"type":"function_call","call_id":"a","name":"f","arguments":"{}"}`, `{"type":"function_call","call_id":"b","name":"f","arguments":"{}"}`},
		`{"messages":[{"role":"user","content":"Look."},{"type":"function_call","call_id":"a","name":"f","arguments":"{}"},{"type":"function_call","call_id":"b","name":"f","arguments":"{}"}]}`},
	{"one of two calls was given up, with the reasoning before both", "responses",
		[]string{
			`{"role":"user","content":"Look."}`, `{"type":"reasoning","id":"rs_1","summary":[]}`, `{"type":"function_call","id":"fc_1","call_id":"a","name":"f","arguments":"{}"}`,
			`{"type":"function_call","id":"fc_2","call_id":"b","name":"f","arguments":"{}"}`, `{"type":"function_call_output","call_id":"b","output":"1"}`, `{"role":"user","content":"Stop."}`,
		},
		`{"messages":[{"role":"user","content":"Look."},{"type":"function_call","call_id":"b","name":"f","arguments":"{}"},{"type":"function_call_output","call_id":"b","output":"1"},{"role":"user","content":"Stop."}]}`},
	{"a result without an id belongs to the newest step", "openai",
		[]string{
			`{"role":"user","parts":[{"text":"Look."}]}`, `{"role":"model","parts":[{"functionCall":{"name":"f","args":{"n":1}}}]}`, `{"role":"user","parts":[{"text":"Again."}]}`,
			`{"role":"model","parts":[{"functionCall":{"name":"f","args":{"n":2}}}]}`, `{"role":"user","parts":[{"functionResponse":{"name":"f","response":{"output":"2"}}}]}`,
		},
		`{"messages":[{"role":"user","content":"Look."},{"role":"user","content":"Again."},` +
			`{"role":"assistant","content":null,"tool_calls":[{"id":"call_4_0","type":"function","function":{"name":"f","arguments":"{\"n\":2}"}}]},{"role":"tool","tool_call_id":"call_4_0","content":"2"}]}`},
	{"an approval stays where it was", "ai-sdk-model",
		[]string{
			`{"role":"assistant","content":[{"type":"tool-call","toolCallId":"a","toolName":"rm","input":{}},{"type":"tool-approval-request","approvalId":"p","toolCallId":"a"}]}`,
			`{"role":"tool","content":[{"type":"tool-approval-response","approvalId":"p","approved":true}]}`,
			`{"role":"tool","content":[{"type":"tool-result","toolCallId":"a","toolName":"rm","output":{"type":"text","value":"gone"}}]}`,
		},
		`{"messages":[{"role":"assistant","content":[{"type":"tool-call","toolCallId":"a","toolName":"rm","input":{}},{"type":"tool-approval-request","approvalId":"p","toolCallId":"a"}]},` +
			`{"role":"tool","content":[{"type":"tool-approval-response","approvalId":"p","approved":true}]},` +
			`{"role":"tool","content":[{"type":"tool-result","toolCallId":"a","toolName":"rm","output":{"type":"text","value":"gone"}}]}]}`},
	{"an approval that was never given", "ai-sdk-model",
		[]string{
			`{"role":"assistant","content":[{"type":"text","text":"May I?"},{"type":"tool-call","toolCallId":"a","toolName":"rm","input":{}},{"type":"tool-approval-request","approvalId":"p","toolCallId":"a"}]}`,
			`{"role":"user","content":"No."}`,
		},
		`{"messages":[{"role":"assistant","content":[{"type":"text","text":"May I?"}]},{"role":"user","content":"No."}]}`},
}

func TestRenderRules(t *testing.T) {
	opening := regexp.MustCompile(`{"role":"user","(content|parts)":\[{[^{}]*"\(The conversation begins.\)"}\]},`)
	for _, c := range renderRules {
		t.Run(c.name, func(t *testing.T) {
			got := render(t, c.to, store(c.sent))
			if !strings.Contains(c.want, "begins") {
				// Most of these conversations begin with an answer.
				got = opening.ReplaceAllString(got, "")
			}
			require.Equal(t, c.want, got)
		})
	}
}

// TestRenderSummary: messages of a summary have no seq, but need different ids all the same.
func TestRenderSummary(t *testing.T) {
	got := render(t, "ai-sdk", [][]byte{
		[]byte(`{"role":"user","content":"Summary.","token_count":1,"metadata":{},"inserted_at":"x"}`),
		[]byte(`{"role":"assistant","content":"Understood.","token_count":1,"metadata":{},"inserted_at":"x"}`),
		[]byte(`{"seq":9,"role":"user","content":"Hi","token_count":1,"metadata":{},"inserted_at":"x"}`),
	})
	require.Equal(t, `{"messages":[{"id":"msg_summary_1","role":"user","parts":[{"type":"text","text":"Summary."}]},`+
		`{"id":"msg_summary_2","role":"assistant","parts":[{"type":"text","text":"Understood."}]},{"id":"msg_9","role":"user","parts":[{"type":"text","text":"Hi"}]}]}`, got)
}

// TestRenderAndBack sends a conversation to another format and back: calls and results stay the
// same.
func TestRenderAndBack(t *testing.T) {
	for _, home := range storedFormats() {
		sent := slices.DeleteFunc(conversation(t, home), func(m string) bool { return strings.Contains(m, `"role":"system"`) })
		for _, abroad := range message.Formats() {
			there := messages(t, render(t, abroad, store(sent)))
			back := render(t, home, store(there))
			again := render(t, abroad, store(messages(t, back)))
			require.Equal(t, calls(t, render(t, "openai", store(there))), calls(t, render(t, "openai", store(messages(t, again)))), "%s by way of %s", home, abroad)
		}
	}
}

// calls lists name and arguments of all calls, and the texts of all results, of an answer for
// openai.
func calls(t *testing.T, answer string) (all []string) {
	t.Helper()
	for _, m := range messages(t, answer) {
		var msg struct {
			Role      string
			Content   any
			ToolCalls []struct {
				Function struct{ Name, Arguments string }
			} `json:"tool_calls"`
		}
		require.NoError(t, json.Unmarshal([]byte(m), &msg))
		for _, c := range msg.ToolCalls {
			all = append(all, c.Function.Name+c.Function.Arguments)
		}
		if msg.Role == "tool" {
			all = append(all, msg.Content.(string))
		}
	}
	require.NotEmpty(t, all)
	return all
}

// FuzzRender: whatever a conversation holds, it becomes one that the provider accepts. Messages
// that have the provider's format already come out as they are, faults included.
func FuzzRender(f *testing.F) {
	for _, shape := range shapes() {
		f.Add(strings.Join(conversation(f, shape), "\n"))
	}
	f.Fuzz(func(t *testing.T, text string) {
		var stored [][]byte
		var m message.Message
		has := map[message.Shape]bool{}
		for line := range strings.SplitSeq(text, "\n") {
			if m.Read([]byte(line)) == nil && m.Fits() {
				stored = append(stored, []byte(line))
				for _, p := range m.Parts {
					has[p.Shape] = true
				}
			}
		}
		for _, format := range message.Formats() {
			answer := render(t, format, stored)
			if !json.Valid([]byte(answer)) {
				t.Fatalf("%s for %s is no JSON: %s", text, format, answer)
			}
			if has[message.Shape(format)] {
				continue
			}
			if err := convtest.Ready(format, answer); err != nil {
				t.Fatalf("%s for %s: %v\n%s", text, format, err, answer)
			}
		}
	})
}
