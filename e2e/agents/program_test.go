package agents

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// programTimeout ends a client that retries without end.
const programTimeout = 3 * time.Minute

// workspace runs a third-party client with an empty home and none of the caller's environment.
type workspace struct {
	t        *testing.T
	rig      *testnode.Rig
	packages string // the directory with node_modules
	home     string
	env      []string
}

func newWorkspace(t *testing.T, g *testnode.Rig, packages string) *workspace {
	// A client that wants any host but the node comes to this proxy, which forwards nothing.
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the client tried to reach %s: turn that off in its configuration", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	w := &workspace{t: t, rig: g, packages: packages, home: t.TempDir()}
	w.env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + w.home, "FASTPACA_API_KEY=" + testnode.AdminKey,
		"HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "NO_PROXY=127.0.0.1",
		"DO_NOT_TRACK=1", "LANGSMITH_TRACING=false", "PI_OFFLINE=1", "PI_TELEMETRY=0",
	}
	return w
}

// recipe returns the code block in a language under a heading of the manual, for the test's node.
func (w *workspace) recipe(heading, language string) string {
	page, err := os.ReadFile("../../docs/gateway-recipes.md")
	require.NoError(w.t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	block := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(section)
	require.NotNil(w.t, block, "no %s under %q", language, heading)
	return strings.ReplaceAll(block[1], "http://localhost:4000", w.rig.URL)
}

// write creates a file in the home directory, and returns its path.
func (w *workspace) write(name, text string) string {
	path := filepath.Join(w.home, name)
	require.NoError(w.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(w.t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// run runs a Node.js program of the packages' directory, and returns its standard output.
func (w *workspace) run(program string, args ...string) string {
	ctx, cancel := context.WithTimeout(w.t.Context(), programTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "node", append([]string{filepath.Join(w.packages, program)}, args...)...)
	cmd.Dir = w.home
	cmd.Env = w.env
	// Codex's launcher passes SIGINT on to its binary, which SIGKILL would leave running.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(w.t, err, "%.3000s\n%.6000s", out, &stderr)
	return string(out)
}

// runModule runs a program that imports the model of a JavaScript recipe.
func (w *workspace) runModule(program, recipe string, prompts []string) string {
	require.NoError(w.t, os.Symlink(filepath.Join(w.packages, "node_modules"), filepath.Join(w.home, "node_modules")))
	return w.run(program, append([]string{w.write("recipe.mjs", recipe)}, prompts...)...)
}
