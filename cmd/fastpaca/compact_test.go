package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
)

func TestCompactCountsInTheLiveView(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("FASTPACA_API_KEY", "")
	startNode(t)
	command := func(args ...string) []byte {
		var out, errs bytes.Buffer
		require.Zero(t, run(args, &out, &errs), "%v: %s", args, &errs)
		return out.Bytes()
	}
	const edit = `{"message":{"role":"user","content":"E"}}`
	for id, c := range map[string]struct{ method, path, body, want string }{
		"purge":      {"POST", "/messages/m0/purge", "", "S 4 5"},
		"removal":    {"DELETE", "/messages/m4", "", "S 3 5"},
		"old-edit":   {"PUT", "/messages/m1", edit, "S 4 5"},
		"last-edit":  {"PUT", "/messages/m3", edit, "S 4 5"},
		"newer-edit": {"PUT", "/messages/m4", edit, "S E 5"},
	} {
		for n := range 6 {
			command("append", "--create", id, "--raw", fmt.Sprintf(`{"id":"m%d","role":"user","content":"%[1]d"}`, n))
		}
		request, err := http.NewRequest(c.method, "http://"+os.Getenv("FASTPACA_ADDR")+"/v1/contexts/"+id+c.path, strings.NewReader(c.body))
		require.NoError(t, err)
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Less(t, response.StatusCode, 300, id)

		command("compact", id, "--keep", "2", "S")
		var window client.Window
		require.NoError(t, json.Unmarshal(command("context", id, "--output", "json"), &window))
		var texts []string
		for _, m := range window.Messages {
			texts = append(texts, m.Text())
		}
		texts = slices.DeleteFunc(texts, func(text string) bool { return text == "0" || text == "1" && id == "purge" }) // the pinned one
		require.Equal(t, c.want, strings.Join(texts, " "), id)
	}
}
