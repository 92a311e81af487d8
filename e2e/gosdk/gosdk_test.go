package gosdk

import (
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

func TestExample(t *testing.T) {
	suite.Need(t, suite.SDK)
	dir := t.TempDir()
	bin, err := proc.Binary(dir)
	require.NoError(t, err)
	server, err := proc.Server{Bin: bin, Dir: filepath.Join(dir, "data")}.Serve()
	require.NoError(t, err)
	t.Cleanup(server.Kill)
	t.Setenv("FASTPACA_TEST_ADDR", "http://"+server.Addr.String())
	run(t, example, "go", "test", "-vet=off", "-count=1", ".")
}

// TestExampleIsLinted runs the linters of `make lint` that stop at the border of a module.
func TestExampleIsLinted(t *testing.T) {
	suite.Need(t, suite.SDK)
	run(t, example, "go", "vet", ".")
	staticcheck := run(t, ".", "go", "tool", "-n", "staticcheck")
	run(t, example, staticcheck, ".")
}
