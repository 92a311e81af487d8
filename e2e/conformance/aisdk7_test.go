package conformance

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestAISDKShapes has versions 6 and 7 of the npm package ai accept the cases of newer shapes,
// which include files in tool results.
func TestAISDKShapes(t *testing.T) {
	dir := script.Install(t)
	files, err := filepath.Glob("../../internal/message/testdata/shapes_*.json")
	require.NoError(t, err)
	var all []window
	for _, file := range files {
		var cases []struct {
			Title, Format string
			Messages      []json.RawMessage
		}
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(b, &cases))
		for _, c := range cases {
			// Parts that only version 7 has come out as they were stored.
			if strings.HasPrefix(c.Title, "AI SDK 7") && c.Format != "ai-sdk-model" {
				continue
			}
			var sent []string
			for _, m := range c.Messages {
				sent = append(sent, string(m))
			}
			for _, format := range []string{"ai-sdk", "ai-sdk-model"} {
				w, _ := render(t, format, sent)
				w.Name = c.Title + " as " + format
				all = append(all, w)
			}
		}
	}
	require.NotEmpty(t, all)
	checkWindows(t, dir, all)
}

// checkWindows runs check.js, which is installed in dir, with both versions of the package.
func checkWindows(t *testing.T, dir string, all []window) {
	t.Helper()
	seven := t.TempDir()
	program, err := os.ReadFile(filepath.Join(dir, "check.js"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(seven, "check.mjs"), program, 0o644))
	require.NoError(t, os.Mkdir(filepath.Join(seven, "node_modules"), 0o755))
	require.NoError(t, os.Symlink(filepath.Join(dir, "node_modules/ai7"), filepath.Join(seven, "node_modules/ai")))

	input, err := json.Marshal(all)
	require.NoError(t, err)
	for version, file := range map[int]string{6: filepath.Join(dir, "check.js"), 7: filepath.Join(seven, "check.mjs")} {
		var stderr bytes.Buffer
		cmd := exec.Command("node", file)
		cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &stderr
		out, err := cmd.Output()
		require.NoError(t, err, "version %d:\n%s", version, stderr.String())
		var result struct {
			Checked int
			Faults  []string
		}
		require.NoError(t, json.Unmarshal(out, &result), "%s", out)
		require.Equal(t, len(all), result.Checked)
		require.Empty(t, result.Faults, "version %d:\n%s", version, strings.Join(result.Faults, "\n"))
	}
}
