package message_test

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// png returns the header of a square image followed by padding, in base64.
func png(side, size int) string {
	b := binary.BigEndian.AppendUint32([]byte("\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR"), uint32(side))
	b = binary.BigEndian.AppendUint32(b, uint32(side))
	return base64.StdEncoding.EncodeToString(append(b, make([]byte, size)...))
}

// screenshots returns a run of Claude in which each step thinks and gets an image.
func screenshots(steps int, image string) [][]byte {
	sent := []string{`{"role":"user","content":"Look."}`}
	for i := range steps {
		sent = append(sent,
			fmt.Sprintf(`{"role":"assistant","content":[{"type":"thinking","thinking":"Step %d.","signature":"c2ln"},{"type":"tool_use","id":"t%d","name":"shot","input":{}}]}`, i, i),
			fmt.Sprintf(`{"role":"user","content":[{"type":"tool_result","tool_use_id":"t%d","content":[{"type":"image","source":{"type":"base64","media_type":"image/png","data":"%s"}}]}]}`, i, image))
	}
	return store(sent)
}

func TestImageLimits(t *testing.T) {
	suite.Sequential(t)
	for _, c := range []struct {
		format      string
		side, limit int
	}{{"anthropic", 2000, 100}, {"anthropic", 2001, 20}, {"bedrock", 100, 20}, {"openai-strict", 100, 8}} {
		all := screenshots(c.limit*3/2, png(c.side, 30))
		var r message.Renderer
		var plan message.Plan
		var before []string
		moved := 0
		for steps := c.limit - 1; 2*steps < len(all); steps++ {
			out, _ := renderWith(t, &r, message.Options{Format: c.format}, &plan, all[:1+2*steps])
			require.NoError(t, convtest.Ready(c.format, out))
			images := strings.Count(out, "iVBOR")
			require.LessOrEqual(t, images, c.limit)
			require.GreaterOrEqual(t, images, c.limit*7/10)
			require.Equal(t, steps-images, strings.Count(out, "was removed"))
			require.Equal(t, steps <= c.limit, images == steps)
			require.Less(t, strings.LastIndex(out, "was removed"), strings.Index(out, "iVBOR"), "the oldest go")
			now := messages(t, out)
			if !strings.HasPrefix(strings.Join(now, ""), strings.Join(before, "")) {
				moved++
				require.Equal(t, c.format == "anthropic", strings.Count(out, `"signature"`) == 1, "only the thinking before the first image stays")
			}
			before = now
		}
		require.Contains(t, []int{1, 2}, moved, "files go in batches, for the prompt cache: %v", c)
	}
}

func TestByteLimit(t *testing.T) {
	suite.Sequential(t)
	photo := []byte(`{"seq":1,"role":"user","content":[{"type":"image_url","image_url":{"url":"data:image/png;base64,` + png(1000, 3<<20) + `"}}]}`)
	out, result := renderWith(t, new(message.Renderer), message.Options{Format: "gemini", Explain: true}, nil, [][]byte{photo, photo, photo, photo, photo})
	require.Less(t, len(out), 20_000_000)
	require.Equal(t, 3, strings.Count(out, "iVBOR"))
	require.Equal(t, message.Omission{Seq: 1, Type: "image_url", Reason: message.OverLimit}, result.Omitted[0])
}

func TestLimitsOfSingleFiles(t *testing.T) {
	suite.Sequential(t)
	file := func(kind, data string) string {
		return `{"role":"user","content":[{"type":"text","text":"See."},{"type":"file","mediaType":"` + kind + `","data":"` + data + `"}]}`
	}
	large := strings.Repeat("QUFB", 3<<19+1) // 4.5 MiB and three bytes
	for _, c := range []struct {
		format, message string
		sent            bool
	}{
		{"bedrock", file("text/plain", large[4:]), true},
		{"bedrock", file("text/plain", large), false},
		{"bedrock", file("application/pdf", "JVBERi0x"+large), true},
		{"openai-strict", file("image/png", png(10_000, 30)), true},
		{"openai-strict", file("image/png", png(10_001, 30)), false},
	} {
		out := render(t, c.format, store([]string{c.message}))
		require.Equal(t, c.sent, !strings.Contains(out, "too large"), "%s: %.120s", c.format, c.message)
	}

	// Bedrock counts documents and images together.
	sent := slices.Repeat([]string{file("image/png", png(10, 30))}, 19)
	sent = append(sent, file("text/plain", "QUFB"))
	require.NotContains(t, render(t, "bedrock", store(sent)), "was removed")
	require.Contains(t, render(t, "bedrock", store(append(sent, sent[19]))), "was removed")
}

func TestCacheMarks(t *testing.T) {
	const mark = `"cache_control":{"type":"ephemeral"}`
	marked := func(out, word string) (at []int) {
		for i, m := range messages(t, out) {
			if strings.Contains(m, word) {
				at = append(at, i)
			}
		}
		return at
	}
	window := agentRun(3)
	window = window[:len(window)-1]
	for format, word := range map[string]string{"anthropic": "cache_control", "bedrock": "cachePoint"} {
		out, _ := renderWith(t, new(message.Renderer), message.Options{Format: format, Cache: true, Stable: len(window)}, nil, window)
		require.NoError(t, convtest.Ready(format, out))
		require.Equal(t, []int{14, 16}, marked(out, word), "the end of this request and of the one before")
		require.Equal(t, 3, strings.Count(out, word), "and the system text")
		out, _ = renderWith(t, new(message.Renderer), message.Options{Format: format, Cache: true, Stable: 2}, nil, window)
		require.Equal(t, []int{0, 16}, marked(out, word), "before a cut, the part that will survive it")
	}

	sent := []string{`{"role":"system","content":[{"type":"text","text":"A",` + mark + `},{` + mark + `, "type":"text","text":"B"}]}`}
	for range 3 {
		sent = append(sent, `{"role":"user","content":[{ `+mark+` , "type":"text","text":"C"},{"type":"text","text":"D", `+mark+`}]}`,
			`{"role":"assistant","content":[{"type":"text","text":"E"},{"type":"tool_use","id":"t","name":"f","input":{`+strings.Replace(mark, "ephemeral", "mine", 1)+`}}]}`,
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"t","content":"F"}]}`)
	}
	for place, want := range map[bool][]int{false: {3, 6}, true: {6, 8}} {
		out, _ := renderWith(t, new(message.Renderer), message.Options{Format: "anthropic", Cache: place, Stable: 10}, nil, store(sent))
		require.Equal(t, want, marked(out, mark))
		require.Equal(t, map[bool]int{false: 4, true: 3}[place], strings.Count(out, mark))
		require.Equal(t, 3, strings.Count(out, "mine"), "the input of a tool is not a mark")
	}

	point := `{"cachePoint":{"type":"default"}}`
	out := render(t, "bedrock", store([]string{`{"role":"user","content":[` + strings.Repeat(point+",", 3) + `{"text":"A"}` + strings.Repeat(","+point, 5) + `]}`}))
	require.Equal(t, `{"messages":[{"role":"user","content":[{"text":"A"}`+strings.Repeat(","+point, 4)+`]}]}`, out)
}

func TestStaleThinking(t *testing.T) {
	window := screenshots(3, png(1, 30))
	for _, format := range []string{"anthropic", "ai-sdk-model", "ai-sdk"} {
		require.True(t, message.CarriesThinking(format))
		o := message.Options{Format: format, StaleThinking: message.Span{From: 2, To: 5}, Explain: true}
		out, result := renderWith(t, new(message.Renderer), o, nil, window)
		require.Equal(t, []bool{true, false, true}, []bool{strings.Contains(out, "Step 0"), strings.Contains(out, "Step 1"), strings.Contains(out, "Step 2")})
		require.Equal(t, []message.Omission{{Seq: 4, Type: "thinking", Reason: message.StaleThinking}}, result.Omitted, format)
		o.KeepThinking = true
		out, _ = renderWith(t, new(message.Renderer), o, nil, window)
		require.Equal(t, render(t, format, window), out)
	}
}

func TestOmissions(t *testing.T) {
	_, result := renderWith(t, new(message.Renderer), message.Options{Format: "anthropic", Explain: true}, nil, store([]string{
		`{"role":"user","content":[{"type":"text","text":"Hear."},{"type":"input_audio","input_audio":{"data":"UklG","format":"wav"}},{"type":"text","text":""}]}`,
		`{"type":"web_search_call","id":"ws_1"}`,
		`{"role":"assistant","content":"Hm.","reasoning_content":"Well.","tool_calls":[{"id":"a","function":{"name":"f"}}]}`,
		`{"role":"user","parts":[{"type":"sticker"}]}`,
	}))
	require.Equal(t, `[{"seq":1,"part":1,"type":"input_audio","reason":"not_converted"},{"seq":2,"part":0,"type":"web_search_call","reason":"not_converted"},`+
		`{"seq":3,"part":1,"type":"reasoning","reason":"not_converted"},{"seq":3,"part":2,"type":"tool_call","reason":"incomplete"},`+
		`{"seq":4,"part":0,"type":"sticker","reason":"not_converted"}]`, string(message.AppendOmissions(nil, result.Omitted)))

	for _, format := range storedFormats() {
		_, result = renderWith(t, new(message.Renderer), message.Options{Format: format, Explain: true}, nil, store(readList(t, "testdata/kept/"+format+".json")))
		require.Empty(t, result.Omitted, format)
	}
}
