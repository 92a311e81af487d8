package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/e2e/script"

	"github.com/stretchr/testify/require"
)

const root = "../../.."

// newFiles returns the files with these extensions that are neither ignored by git nor exempt.
func newFiles(t *testing.T, extensions ...string) (files []string) {
	exempt, err := os.ReadFile("testdata/exempt.txt")
	require.NoError(t, err)
	old := strings.Fields(string(exempt))
	out, err := exec.Command("git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	require.NoError(t, err, "this test needs a git checkout")
	for name := range strings.SplitSeq(string(out), "\x00") {
		if !slices.Contains(extensions, filepath.Ext(name)) || slices.Contains(old, name) {
			continue
		}
		if _, err := os.Stat(filepath.Join(root, name)); err == nil { // not deleted
			files = append(files, name)
		}
	}
	require.NotEmpty(t, files)
	return files
}

// lint runs a linter on files, and then on a file with a mistake, which it must report as rule.
func lint(t *testing.T, command, files []string, name, mistake, rule string) {
	run := func(files ...string) (string, error) {
		cmd := exec.Command(command[0], slices.Concat(command[1:], files)...)
		cmd.Dir = root
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := run(files...); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	bad := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(bad, []byte(mistake), 0o644))
	out, err := run(bad)
	require.Error(t, err, out)
	require.Contains(t, out, rule)
}

func TestJavaScript(t *testing.T) {
	oxlint := filepath.Join(script.Install(t), "node_modules/.bin/oxlint")
	lint(t, []string{oxlint, "--config=cmd/lint/scripts/oxlint.json", "--format=unix", "--deny-warnings"},
		newFiles(t, ".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx"),
		"bad.ts", "const unused: number = 1;\nexport {};\n", "no-unused-vars")
}

func TestPython(t *testing.T) {
	ruff := []string{script.Python(t), "-m", "ruff", "check", "--no-cache", "--output-format=concise"}
	// The package's own test checks sdk/python, where ruff knows which imports are first-party.
	files := slices.DeleteFunc(newFiles(t, ".py"), func(name string) bool { return strings.HasPrefix(name, "sdk/python/") })
	lint(t, append(ruff, "--config=sdk/python/pyproject.toml"), files, "bad.py", "import os\n", "F401")
}
