package gosdk

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

const example = "../../examples/go-tools"

// The module of OpenAI's SDK that the example imports, and the one that applications still use.
const (
	currentOpenAI = "github.com/openai/openai-go/v4"
	earlierOpenAI = "github.com/openai/openai-go/v3"
)

const earlierOpenAIVersion = "v3.111.0"

// goFlags are those of `make build`. The SDKs are large, and compile faster without optimization.
const goFlags = "-trimpath -buildvcs=false" +
	" '-gcflags=github.com/openai/...=-N -l -dwarf=false' '-gcflags=github.com/anthropics/...=-N -l -dwarf=false'"

// run runs a program in dir, and returns its standard output.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOFLAGS="+goFlags)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &stderr)
	return strings.TrimSpace(string(out))
}

// withEarlierSDK returns the directory of a copy of the example that imports earlierOpenAI.
func withEarlierSDK(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	files, err := os.ReadDir(example)
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(example, file.Name()))
		require.NoError(t, err)
		if filepath.Ext(file.Name()) == ".go" {
			text = bytes.ReplaceAll(text, []byte(currentOpenAI), []byte(earlierOpenAI))
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, file.Name()), text, 0o644))
	}
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	run(t, dir, "go", "mod", "edit", "-replace", "github.com/fastpaca/context-store="+root, "-droprequire", currentOpenAI)
	run(t, dir, "go", "get", "-t", ".", earlierOpenAI+"@"+earlierOpenAIVersion)
	// After the example's next major version, a stale currentOpenAI would replace nothing.
	require.Contains(t, run(t, dir, "go", "list", "-f", "{{.Imports}}", "."), earlierOpenAI)
	return dir
}

func TestExample(t *testing.T) {
	suite.Need(t, suite.SDK)
	dir := t.TempDir()
	bin, err := proc.Binary(dir)
	require.NoError(t, err)
	server, err := proc.Server{Bin: bin, Dir: filepath.Join(dir, "data")}.Serve()
	require.NoError(t, err)
	t.Cleanup(server.Kill)
	t.Setenv("FASTPACA_TEST_ADDR", "http://"+server.Addr.String())
	module := example
	if os.Getenv("FASTPACA_TEST_EARLIER") != "" {
		module = withEarlierSDK(t)
	}
	run(t, module, "go", "test", "-vet=off", "-count=1", ".")
}

// TestExampleIsLinted runs the linters of `make lint` that stop at the border of a module.
func TestExampleIsLinted(t *testing.T) {
	suite.Need(t, suite.SDK)
	run(t, example, "go", "vet", ".")
	staticcheck := run(t, ".", "go", "tool", "-n", "staticcheck")
	run(t, example, staticcheck, ".")
}
