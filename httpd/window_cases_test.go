package httpd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// windowCase is a file in testdata/windows: a conversation, a read, and what the response must be.
type windowCase struct {
	Title    string
	Context  json.RawMessage
	Messages []json.RawMessage
	Query    string
	Want     struct {
		AsSent          bool           `json:"as_sent"` // "messages" are those of the case
		Contains, Lacks []string       // texts in the response's JSON
		Values          map[string]any // by path, such as "messages.0.role"
		MaxTokens       float64        `json:"max_tokens"`
	}
}

func valueAt(t *testing.T, v any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		if i, err := strconv.Atoi(name); err == nil {
			require.Greater(t, len(v.([]any)), i, path)
			v = v.([]any)[i]
		} else {
			require.IsType(t, map[string]any{}, v, path)
			v = v.(map[string]any)[name]
		}
	}
	return v
}

func TestWindowCases(t *testing.T) {
	suite.Sequential(t)
	files, err := filepath.Glob("testdata/windows/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	g := newRig(t)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		f, err := os.ReadFile(file)
		require.NoError(t, err)
		var c windowCase
		decoder := json.NewDecoder(strings.NewReader(string(f)))
		decoder.DisallowUnknownFields()
		require.NoError(t, decoder.Decode(&c), file)
		path := "/v1/contexts/" + name
		g.ok(201, "PUT", path, string(c.Context))
		for _, m := range c.Messages {
			g.ok(201, "POST", path+"/messages", `{"message":`+string(m)+`}`)
			g.ok(200, "GET", path+"/context?"+c.Query, "") // as an application would
		}
		text := g.ok(200, "GET", path+"/context?"+c.Query, "")
		t.Run(name, func(t *testing.T) { c.check(t, text) })
	}
}

func (c *windowCase) check(t *testing.T, text string) {
	t.Log(c.Title, text)
	if strings.Contains(c.Query, "format=") {
		checkWindow(t, "RenderedWindow", text)
	}
	var body map[string]any
	require.NoError(t, json.Unmarshal([]byte(text), &body))
	if c.Want.AsSent {
		sent, _ := json.Marshal(c.Messages)
		got, _ := json.Marshal(body["messages"])
		require.JSONEq(t, string(sent), string(got))
	}
	for _, s := range c.Want.Contains {
		require.Contains(t, text, s)
	}
	for _, s := range c.Want.Lacks {
		require.NotContains(t, text, s)
	}
	for path, want := range c.Want.Values {
		require.Equal(t, want, valueAt(t, body, path), path)
	}
	if c.Want.MaxTokens > 0 {
		require.LessOrEqual(t, body["used_tokens"], c.Want.MaxTokens)
	}
}
