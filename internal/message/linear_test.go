package message_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/message/lineartest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// largeTemplates returns the conversations of testdata/large.txt by name.
func largeTemplates(t testing.TB) map[string]string {
	text, err := os.ReadFile("testdata/large.txt")
	require.NoError(t, err)
	templates := map[string]string{}
	for _, entry := range strings.Split(string(text), "\n\n")[1:] {
		name, template, _ := strings.Cut(entry, "\n")
		templates[name] = template
	}
	return templates
}

// expand returns the stored messages of a template at size n, after a question.
func expand(t testing.TB, template string, n int) [][]byte {
	var list []json.RawMessage
	require.NoError(t, json.Unmarshal([]byte("["+lineartest.Expand(template, n)+"]"), &list))
	sent := []string{`{"role":"user","content":"Go."}`}
	for _, m := range list {
		sent = append(sent, string(m))
	}
	return store(sent)
}

// useMessage does with a message all that intake, the selection of a window and its readers may do.
func useMessage(t testing.TB, json []byte) {
	var m message.Message
	require.NoError(t, m.Read(json))
	m.Fits()
	for _, purpose := range []message.Purpose{message.ForReading, message.ForSearch} {
		for block := range m.Blocks(purpose) {
			block.URL()
		}
	}
	for i := range m.Parts {
		m.Tokens(i, func(text []byte) int { return len(text) }, message.DefaultMediaTokens)
		m.OutputText(i)
	}
	m.AppendWithout(nil, func(i int) bool { return i%2 == 1 })
	m.AppendWithOutputs(nil, func(int) []byte { return []byte("cleared") })
}

func TestWorkIsLinear(t *testing.T) {
	suite.Sequential(t)
	if testing.Short() {
		t.Skip("it compares large inputs")
	}
	cases := map[string]func(n int){}
	for name, template := range largeTemplates(t) {
		cases[name] = func(n int) {
			window := expand(t, template, n)
			for _, json := range window {
				useMessage(t, json)
			}
			for _, format := range message.Formats() {
				renderWith(t, new(message.Renderer), message.Options{Format: format, Cache: true, Explain: true}, nil, window)
			}
		}
	}
	cases["every other exchange has changed"] = func(n int) {
		const kept = `{"role":"assistant","content":"a"},{"role":"user","content":"b"},`
		var plan message.Plan
		for _, text := range []string{"old", "new"} {
			window := expand(t, `«`+kept+`{"role":"assistant","content":"`+text+`"},{"role":"user","content":"c"}»`, n)
			renderWith(t, new(message.Renderer), message.Options{Format: "openai"}, &plan, window)
		}
	}
	lineartest.Check(t, cases, ".", "../jsonscan")
}

func TestLongPhaseIsNotRepeated(t *testing.T) {
	// The image keeps the message from being sent as it is, and each item ends a text.
	const content = `{"type":"input_image","image_url":"https://example.com/a.png"},` +
		`«{"type":"output_text","text":"a"},{"type":"item_reference","id":"rs_#"}»`
	phases := func(phase string) int {
		out := render(t, "responses", expand(t, `{"role":"assistant","phase":"`+phase+`","content":[`+content+`]}`, 100))
		return strings.Count(out, phase)
	}
	require.Equal(t, 100, phases("commentary"))
	require.Zero(t, phases(strings.Repeat("x", 1000)))
}

// The search for copies is bounded, and must still reach the end of a message with many steps.
func TestPlanOfManyStepsInOneMessageIsSmall(t *testing.T) {
	suite.Sequential(t)
	step := `{"type":"step-start"},{"type":"tool-f","toolCallId":"c#","state":"output-available","input":{},` +
		`"output":"result #` + strings.Repeat(" word #", 500) + `"}`
	window := expand(t, `{"id":"m","role":"assistant","parts":[«`+step+`»]}`, 300)
	for _, format := range message.Formats() {
		var plan message.Plan
		out, _ := renderWith(t, new(message.Renderer), message.Options{Format: format}, &plan, window)
		require.Less(t, plan.Bytes(), len(out)/4, format)
	}
}
