package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

const allAsExpected = "all as expected\n"

// TestClientTypes fails if the server's description has changed since the types were written.
func TestClientTypes(t *testing.T) {
	dir := installClient(t)
	description, err := filepath.Abs("../../httpd/openapi.json")
	require.NoError(t, err)
	node(t, filepath.Join(dir, "typescript"), []string{"OPENAPI=" + description}, "types.js", "--check")
}

// TestClientOriginal has programs for the client of the original system compile and run with ours.
func TestClientOriginal(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	for _, name := range []string{"client/original.ts", "client/subclasses.ts"} {
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), source, 0o644))
	}
	node(t, dir, nil, "node_modules/typescript7/bin/tsc", "--strict", "--skipLibCheck", "--target", "es2025",
		"--module", "nodenext", "--types", "node", "client/original.ts", "client/subclasses.ts")
	require.NoError(t, server.Start(map[string]string{"FASTPACA_API_KEY": "secret"}))
	env := append(server.Env(), "FASTPACA_API_KEY=secret")
	require.Equal(t, allAsExpected, node(t, dir, env, "client/original.js"))
}

// TestClientTrouble has the client deal with answers that the server gives only in trouble.
func TestClientTrouble(t *testing.T) {
	require.Equal(t, allAsExpected, node(t, installClient(t), nil, "client/trouble.js"))
}

// TestClientChecks calls every method with a misspelled option, with a missing user, and with another user.
func TestClientChecks(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	require.NoError(t, server.Start(map[string]string{"FASTPACA_API_KEY": "secret", "FASTPACA_TOKEN_SECRET": strings.Repeat("s", 40)}))
	node(t, dir, server.Env(), "client/checks.test.js")
	node(t, dir, server.Env(), "client/adapter-checks.test.js")
	node(t, dir, server.Env(), "client/doubles.test.js")
	node(t, dir, server.Env(), "client/owners.test.js")
}

// TestClientQueue runs the shared cases of the queue, and has each adapter store a reply.
func TestClientQueue(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	cases, err := filepath.Abs("../../client/testdata")
	require.NoError(t, err)
	require.NoError(t, server.Start(nil))
	node(t, dir, []string{"CASES=" + cases}, "--no-warnings", "client/queue.test.js")
	node(t, dir, server.Env(), "client/begun.test.js")
}

// TestClientDraftPace counts the requests of a draft.
func TestClientDraftPace(t *testing.T) {
	t.Log(node(t, installClient(t), nil, "--no-warnings", "client/draft.test.js"))
}

// TestClientRestarts kills nodes while a program appends and follows.
func TestClientRestarts(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	for name, nodes := range map[string]int{"one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) {
			server := script.NewCluster(t, nodes)
			require.Equal(t, allAsExpected, node(t, dir, server.Env(), "client/restarts.js"))
		})
	}
}

// TestClientAnywhere runs one program in each runtime. Chromium's test is in e2e/browser.
func TestClientAnywhere(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	t.Parallel()
	require.NoError(t, server.Start(nil))
	for name, command := range map[string][]string{
		"node": {"node", "client/run.js"},
		"deno": {program(t, dir, "@deno/*/deno"), "run", "--no-prompt", "--allow-net", "client/run.js"},
		"bun":  {program(t, dir, "@oven/*/bin/bun"), "client/run.js"},
		"edge": {"node", "--no-warnings", "--experimental-vm-modules", "client/edge.js"},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), command[0], append(command[1:], server.URL, name)...)
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			require.Equal(t, allAsExpected, string(out))
		})
	}
}

// program returns a program that a package of npm brings for this machine.
func program(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "node_modules", pattern))
	require.NoError(t, err)
	require.NotEmpty(t, found, pattern)
	return found[0]
}

// TestClientReadme runs the examples of the package's README as one program, outside the repository
// and with no other package.
func TestClientReadme(t *testing.T) {
	dir, server, outside := installClient(t), script.NewServer(t), t.TempDir()
	const installed = "node_modules/@fastpaca/fastpaca"
	require.NoError(t, os.CopyFS(filepath.Join(outside, installed), os.DirFS(filepath.Join(dir, installed))))

	readme, err := os.ReadFile(filepath.Join(outside, installed, "README.md"))
	require.NoError(t, err)
	var examples strings.Builder
	for _, block := range regexp.MustCompile("(?s)```js\n(.*?)```").FindAllStringSubmatch(string(readme), -1) {
		examples.WriteString(block[1])
	}
	require.NoError(t, os.WriteFile(filepath.Join(outside, "readme.mjs"), []byte(examples.String()), 0o644))
	require.NoError(t, server.Start(nil))
	printed := node(t, outside, []string{"FASTPACA_ADDR=" + server.URL}, "readme.mjs")
	require.Contains(t, printed, "[ { role: 'user', content: 'Is the A-19 in stock?' } ]")
	require.Contains(t, printed, "chat-2\n")
}
