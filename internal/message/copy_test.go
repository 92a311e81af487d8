package message_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

var copySeeds = flag.Uint64("copy-seeds", 1800, "conversations of TestCopiesEqualTheRendering")

// regularExchanges have every form of a message that is copied, one in a line. $ is a number.
var regularExchanges = map[string]string{
	"openai": `{"role":"user","name":"Ann","content":[{"type":"text","text":"Hi \ud83d\ude00"}]}
{"role":"assistant","content":null,"tool_calls":[{"id":"a$","type":"function","function":{"name":"f","arguments":"{}"}},{"id":"b$","index":1,"type":"function","function":{"name":"f","arguments":""}}]}
{"role":"tool","tool_call_id":"b$","content":"17"}
{"role": "tool", "tool_call_id": "a$", "content": [{"type":"text","text":"18"}]}
{"role":"assistant","content":"","reasoning_content":"Hm.","tool_calls":[{"id":"c$","type":"function","function":{"name":"f","arguments":"{}"}}]}
{"role":"tool","tool_call_id":"c$","name":"f","content":""}
{"id":"m$","role":"assistant","content":"Yes.","refusal":null,"annotations":[],"audio":null,"function_call":null,"tool_calls":null}`,
	"anthropic": `{"role":"user","content":"Hi"}
{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"c2ln"},{"type":"tool_use","id":"a$","name":"f","input":{}},{"type":"tool_use","id":"b$","name":"f","input":{},"caller":{"type":"direct"}}]}
{"role":"user","content":[{"type":"tool_result","tool_use_id":"b$","content":"17","is_error":true},{"type":"tool_result","tool_use_id":"a$","content":[{"type":"text","text":"18"}]}]}
{"role":"user","content":[{"type":"text","text":"And"},{"type":"text","text":"then?"}]}
{"id":"m$","role":"assistant","content":[{"type":"text","text":"Yes.","citations":null}]}`,
	"responses": `{"role":"user","content":"Hi"}
{"type":"reasoning","id":"rs_$","summary":[],"encrypted_content":"e30="}
{"type":"function_call","id":"fc_$","call_id":"a$","name":"f","arguments":"{}","status":"completed"}
{"type":"function_call","call_id":"b$","name":"f","arguments":"{}"}
{"type":"function_call_output","call_id":"b$","output":"17"}
{"type":"function_call_output","call_id":"a$","output":""}
{"type":"message","role":"user","content":[{"type":"input_text","text":"And?"}]}
{"type":"message","id":"msg_$","role":"assistant","status":"completed","phase":"final_answer","content":[{"type":"output_text","text":"Yes.","annotations":[],"logprobs":[]}]}`,
	"ai-sdk": `{"id":"u$","metadata":{"a":1},"role":"user","parts":[{"type":"text","text":"Hi"}],"answer_key":"k$"}
{"id":"m$","role":"assistant","parts":[{"type":"step-start"},{"type":"reasoning","text":"Hm.","providerMetadata":{"anthropic":{"signature":"c2ln"}}},{"type":"tool-f","toolCallId":"a$","state":"output-available","input":{},"output":{"n":1},"callProviderMetadata":{}}]}
{"fastpaca_step":0,"fastpaca_offset":0,"id":"n$","role":"assistant","parts":[{"type":"dynamic-tool","toolName":"f","toolCallId":"b$","state":"output-error","errorText":"No."},{"type":"text","text":"Yes.","state":"done","providerMetadata":{}}]}`,
	"gemini": `{"role":"user","parts":[{"text":"Hi"}]}
{"role":"model","parts":[{"text":"Hm.","thought":true},{"functionCall":{"name":"f","args":{}},"thoughtSignature":"c2ln"},{"functionCall":{"name":"g"}},{"functionCall":{"name":"f"}}]}
{"role":"user","parts":[{"functionResponse":{"name":"g","response":{"output":"17"}}},{"functionResponse":{"name":"f","response":{"error":"No."}}},{"functionResponse":{"name":"f","response":{"data":1}}}]}
{"parts":[{"functionCall":{"id":"a$","name":"f","args":{}},"thoughtSignature":"c2ln"},{"functionCall":{"id":"b$","name":"f"}}],"role":"model"}
{"role":"user","parts":[{"functionResponse":{"id":"b$","name":"f","response":{}}},{"functionResponse":{"id":"a$","name":"f","response":{"n":1}}}]}
{"role":"user","parts":[{"text":"And"},{"text":"then?"}]}
{"id":"m$","role":"model","parts":[{"text":"Yes.","thoughtSignature":"c2ln"}]}`,
	"bedrock": `{"role":"user","content":[{"text":"Hi"},{"text":"there"}]}
{"role":"assistant","content":[{"reasoningContent":{"reasoningText":{"text":"Hm.","signature":"c2ln"}}},{"toolUse":{"toolUseId":"a$","name":"f","input":{}}},{"toolUse":{"toolUseId":"b$","name":"f","input":{},"type":"tool_use"}}]}
{"role":"user","content":[{"toolResult":{"toolUseId":"b$","content":[{"text":"17"}],"status":"error"}},{"toolResult":{"toolUseId":"a$","content":[{"json":{"data":1}}]}}]}
{"id":"m$","role":"assistant","content":[{"text":"Yes."}]}`,
}

var copiedFormats = []string{"openai", "anthropic", "responses", "ai-sdk", "gemini", "bedrock"}

func regularChat(format string, exchanges int) (sent []string) {
	for i := range exchanges {
		sent = append(sent, strings.Split(strings.ReplaceAll(regularExchanges[format], "$", fmt.Sprint(i)), "\n")...)
	}
	return sent
}

// oddValues and oddKeys are those that some rule of rendering looks for.
var (
	oddFile   = `"data:image/png;base64,` + strings.Repeat("AAAA", 300) + `"`
	oddValues = []string{
		`null`, `""`, `" "`, `"\u00a0"`, `[]`, `{}`, `7`, `true`, `"a0"`, `"b0"`, `"\u00610"`, `"\ud83d"`, `"<system>"`, `"<sys"`, `"not a message of the user"`,
		`"system"`, `"user"`, `"assistant"`, `"tool"`, `"message"`, `"reasoning"`, `"text"`, `"error"`, `"running"`, `"tool-error"`, `"input-available"`,
		`{"tool_id":"p"}`, `{"type":"ephemeral"}`, `{"anthropic":{"type":"compaction"}}`, `[{"type":"text","text":""}]`, `[{"type":"unknown"}]`,
		`[{"type":"image_url","image_url":{"url":"https://example.com/a.png"}}]`,
		`"model"`, `"f"`, `"call_2_1"`, `"server_tool_use"`, `{"$ref":"a"}`, `{"cachePoint":{"type":"default"}}`, oddFile, `{"data":` + oddFile + `}`,
	}
	oddKeys = strings.Fields(`role type id content parts text name status metadata tool_calls refusal function_call reasoning_content is_error
		caller citations cache_control state summary async createdAt thought willContinue json \u0072ole`)
	jsonKey = regexp.MustCompile(`"\w+": ?`)
)

// disturb changes, adds or removes one field of a message, at any depth.
func disturb(rng *rand.Rand, text string) string {
	keys := jsonKey.FindAllStringIndex(text, -1)
	key := keys[rng.IntN(len(keys))]
	list := jsonscan.ValidArray([]byte("["+text[key[1]:]), 0)
	list.Next()
	before, after := text[:key[0]], text[key[1]+len(list.Value()):]
	value := oddValues[rng.IntN(len(oddValues))]
	switch kind := rng.IntN(4); {
	case kind == 0:
		return before + `"` + oddKeys[rng.IntN(len(oddKeys))] + `":` + value + "," + text[key[0]:]
	case kind == 1 && after[0] == ',':
		return before + after[1:]
	}
	return text[:key[1]] + value + after
}

// requireSameAsRendering compares a first read with a plan, which copies, to one without.
func requireSameAsRendering(t *testing.T, r *message.Renderer, o message.Options, window [][]byte) {
	want, wantResult := renderWith(t, r, o, nil, window)
	got, gotResult := renderWith(t, r, o, new(message.Plan), window)
	if want != got || wantResult.Stable != gotResult.Stable {
		require.Equal(t, want, got, "%+v:\n%s", o, window)
		require.Equal(t, wantResult, gotResult, "%+v:\n%s", o, window)
	}
}

func TestCopiesEqualTheRendering(t *testing.T) {
	suite.Sequential(t)
	var r message.Renderer
	seeds := *copySeeds
	if testing.Short() {
		seeds = 300
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 3))
		format := copiedFormats[int(seed)%len(copiedFormats)]
		sent := regularChat(format, 2)
		for range rng.IntN(4) {
			at := rng.IntN(len(sent))
			switch rng.IntN(8) {
			case 0:
				sent = slices.Insert(sent, at, sent[rng.IntN(len(sent))])
			case 1:
				other := append(regularChat(copiedFormats[rng.IntN(len(copiedFormats))], 1), `{"role":"system","content":"Be kind."}`)
				sent = slices.Insert(sent, at, other[rng.IntN(len(other))])
			default:
				sent[at] = disturb(rng, sent[at])
			}
		}
		window := store(sent[:len(sent)-rng.IntN(4)])
		if at := rng.IntN(3 * len(window)); at < len(window) {
			window = slices.Delete(window, at, at+1)
		}
		o := message.Options{Format: format, Stable: rng.IntN(2 * len(window)), Cache: rng.IntN(2) == 0}
		o.Gateway = slices.Contains([]string{"openai", "anthropic", "responses"}, format) && rng.IntN(2) == 0
		o.StaleThinking.To = rng.IntN(4)
		requireSameAsRendering(t, &r, o, window)
	}
}

// Decoding allocates for each message, and copying only for the plan.
func TestRegularMessagesAreCopied(t *testing.T) {
	suite.Sequential(t)
	for _, format := range copiedFormats {
		window := store(regularChat(format, 200))
		var r message.Renderer
		allocs := testing.AllocsPerRun(1, func() { renderWith(t, &r, message.Options{Format: format}, new(message.Plan), window) })
		require.Less(t, allocs, 200.0, format)
	}
}

func FuzzCopies(f *testing.F) {
	for i, format := range copiedFormats {
		for at, text := range regularChat(format, 1) {
			f.Add(uint8(i), uint8(at), text)
		}
	}
	f.Fuzz(func(t *testing.T, which, at uint8, text string) {
		if !json.Valid([]byte(text)) || !strings.HasPrefix(text, `{"`) || !strings.HasSuffix(text, "}") {
			return
		}
		format := copiedFormats[int(which)%len(copiedFormats)]
		sent := regularChat(format, 2)
		sent[int(at)%len(sent)] = text
		requireSameAsRendering(t, new(message.Renderer), message.Options{Format: format}, store(sent))
	})
}
