package generated

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

const (
	document = "../../httpd/openapi.json"
	// goModule has the generator, and the library that its clients import.
	goModule = "../../deploy/tools/oapi-codegen"
	// goFlags are those of `make build`. The generator and its client compile faster without optimization.
	goFlags = "-trimpath -buildvcs=false '-gcflags=github.com/...=-N -l -dwarf=false'"
	// wantTurn is what each program prints: the window for the model, and the seq of its reply.
	wantTurn = `[{"content":"Hello?","role":"user"}] 2`
)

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

func copyInto(t *testing.T, dir string, files ...string) {
	t.Helper()
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o644))
	}
}

// startServer returns the URL of a new node.
func startServer(t *testing.T) string {
	t.Helper()
	server := script.NewServer(t)
	require.NoError(t, server.Start(nil))
	return server.URL
}

func TestGoClient(t *testing.T) {
	suite.Need(t, suite.SDK)
	t.Parallel()
	dir := t.TempDir()
	copyInto(t, dir, document, goModule+"/go.mod", goModule+"/go.sum", "testdata/turn.go")
	run(t, dir, "go", "tool", "oapi-codegen", "-generate", "types,client", "-package", "main", "-o", "client.go", "openapi.json")
	require.Equal(t, wantTurn, run(t, dir, "go", "run", ".", startServer(t)))
}

func TestTypeScriptClient(t *testing.T) {
	dir := script.Install(t)
	t.Parallel()
	copyInto(t, dir, document)
	run(t, dir, "node", "node_modules/openapi-typescript/bin/cli.js", "openapi.json", "-o", "schema.d.ts")
	run(t, dir, "node", "node_modules/typescript7/bin/tsc", "--strict", "--target", "es2025", "--module", "nodenext", "--outDir", "built", "turn.ts")
	const call = `import { takeTurn } from './built/turn.js'; console.log(await takeTurn(process.argv[1]));`
	require.Equal(t, wantTurn, run(t, dir, "node", "--input-type=module", "--eval", call, startServer(t)))
}
