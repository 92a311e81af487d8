package message_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// shapeCase is a conversation, and what a format makes of it.
type shapeCase struct {
	Title, Format  string
	Messages, Want []json.RawMessage
	Omitted        []string // the types of the parts that explain lists
}

func shapeCases(t testing.TB) (all []shapeCase) {
	t.Helper()
	files, err := filepath.Glob("testdata/shapes_*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		var cases []shapeCase
		require.NoError(t, json.Unmarshal(b, &cases), file)
		all = append(all, cases...)
	}
	return all
}

func (c *shapeCase) sent() (all []string) {
	for _, m := range c.Messages {
		all = append(all, string(m))
	}
	return all
}

func TestShapes(t *testing.T) {
	for _, c := range shapeCases(t) {
		t.Run(c.Title, func(t *testing.T) {
			var r message.Renderer
			for i, stored := range store(c.sent()) {
				var m message.Message
				require.NoError(t, m.Read(c.Messages[i]))
				require.True(t, m.Fits(), "%s", c.Messages[i])
				r.Add(stored)
			}
			out, result, err := r.Append([]byte("{"), message.Options{Format: c.Format, Explain: true}, nil)
			require.NoError(t, err)
			want, err := json.Marshal(map[string]any{"messages": c.Want})
			require.NoError(t, err)
			require.JSONEq(t, string(want), string(out)+"}")
			var omitted []string
			for _, o := range result.Omitted {
				omitted = append(omitted, o.Type)
			}
			require.Equal(t, c.Omitted, omitted)
			for _, format := range message.Formats() {
				requireStable(t, format, c.sent())
			}
		})
	}
}

// These cases have most kinds of omissions. Each grows to its full length, and is then cut from its start.
func TestPlanExplainsShapes(t *testing.T) {
	suite.Sequential(t)
	var r message.Renderer
	for _, c := range shapeCases(t) {
		all := store(append(c.sent(), `{"role":"user","content":"u"}`, `{"role":"assistant","content":"a"}`))
		for _, format := range []string{c.Format, "ai-sdk", "responses"} {
			o := message.Options{Format: format, Explain: true}
			var plan message.Plan
			for step := range 2 * len(all) {
				window := all[max(step-len(all), 0):min(step, len(all))]
				want, wantResult := renderWith(t, &r, o, nil, window)
				got, gotResult := renderWith(t, &r, o, &plan, window)
				require.Equal(t, want, got, "%s, %s, step %d", c.Title, format, step)
				require.Equal(t, wantResult, gotResult, "%s, %s, step %d", c.Title, format, step)
			}
		}
	}
}

func TestNearMissesOfShapes(t *testing.T) {
	var m message.Message
	for _, rejected := range []string{
		`{"parts":[{"type":"text","text":"Hi"}]}`,
		`{"parts":[]}`,
		`{"type":"user_input","content":[]}`,
		`{"type":"user_input","content":[17]}`,
		`{"role":"user","content":{"format":2}}`,
		`{"role":"user","content":{"format":2,"parts":[17]}}`,
		`{"role":"user","content":{"format":2,"parts":[]}}`,
		`{"role":"","content":{"format":2,"parts":[{"type":"text","text":"Hi"}]}}`,
	} {
		require.NoError(t, m.Read([]byte(rejected)))
		require.False(t, m.Fits(), rejected)
	}
	for _, item := range []string{
		`{"type":"function_call","id":"fc_1","call_id":"c1","name":"f","arguments":{}}`,
		`{"type":"function_call","id":"fc_1","name":"f","arguments":"{}"}`,
		`{"type":"file_search_call","id":"fs_1","status":"completed","queries":[]}`,
	} {
		require.NoError(t, m.Read([]byte(item)))
		require.Equal(t, message.Responses, m.Shape, item)
	}
	require.NoError(t, m.Read([]byte(`{"role":"user","content":{"format":2,"role":"system","parts":[{"type":"text","text":"Hi"}]}}`)))
	require.Equal(t, message.RoleUser, m.Role, "a nested role does not count")
}

// FuzzShapes checks that whatever is accepted can be counted, displayed, shortened and rendered.
func FuzzShapes(f *testing.F) {
	for _, c := range shapeCases(f) {
		f.Add(strings.Join(c.sent(), "\n"))
	}
	f.Fuzz(func(t *testing.T, text string) {
		var stored [][]byte
		var m message.Message
		for line := range strings.SplitSeq(text, "\n") {
			if !json.Valid([]byte(line)) || m.Read([]byte(line)) != nil || !m.Fits() {
				continue
			}
			stored = append(stored, []byte(line))
			for i := range m.Parts {
				require.GreaterOrEqual(t, m.Tokens(i, func(text []byte) int { return len(text) }, 1), 0)
			}
			for block := range m.Blocks(message.ForReading) {
				require.NotEqual(t, message.KindMarker, block.Kind)
			}
			if rest, left := m.AppendWithout(nil, func(i int) bool { return i == 1 }); left {
				require.True(t, json.Valid(rest), "%s", rest)
			}
		}
		for _, format := range message.Formats() {
			answer := render(t, format, stored)
			require.True(t, json.Valid([]byte(answer)), "%s: %s", format, answer)
		}
	})
}
