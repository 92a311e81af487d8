package programs

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// programTimeout bounds the start of a program, and each of its replies, on a busy machine.
const programTimeout = 20 * time.Minute

// offline turns off the programs' telemetry and downloads.
var offline = []string{
	"DO_NOT_TRACK=1", "OTEL_SDK_DISABLED=true", "OPENAI_AGENTS_DISABLE_TRACING=1", "PYDANTIC_AI_NO_BANNER=1",
	"LITELLM_LOCAL_MODEL_COST_MAP=true", "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS=true", "LITELLM_LOCAL_BLOG_POSTS=true",
	"OFFLINE_MODE=true", "HF_HUB_OFFLINE=1", "ANONYMIZED_TELEMETRY=false", "ENABLE_OLLAMA_API=false",
}

// workspace runs programs with an empty home and none of the caller's environment.
type workspace struct {
	t     *testing.T
	home  string
	proxy netip.AddrPort
	env   []string
}

func newWorkspace(t *testing.T) *workspace {
	// A program that wants another host comes to this proxy, which forwards nothing.
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a program tried to reach %s: turn that off in its configuration", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	w := &workspace{t: t, home: t.TempDir(), proxy: netip.MustParseAddrPort(proxy.Listener.Addr().String())}
	w.env = append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + w.home, "LANG=C.UTF-8", "FASTPACA_API_KEY=" + testnode.AdminKey,
		"HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "NO_PROXY=127.0.0.1",
	}, offline...)
	return w
}

// write creates a file in the home directory, and returns its path.
func (w *workspace) write(name, text string) string {
	path := filepath.Join(w.home, name)
	require.NoError(w.t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// isolated returns a command line that runs a program in the workspace.
func (w *workspace) isolated(args []string) []string {
	return slices.Concat([]string{"env", "-i", "-C", w.home}, w.env, args)
}

// showOnFailure prints the end of a log if the test fails.
func (w *workspace) showOnFailure(log string) {
	const maxShown = 5000
	w.t.Cleanup(func() {
		if w.t.Failed() {
			text, _ := os.ReadFile(log)
			w.t.Logf("%s ends with:\n%s", filepath.Base(log), text[max(0, len(text)-maxShown):])
		}
	})
}

// serve starts a server on loopback, and returns its URL once a path responds.
func (w *workspace) serve(name, readyPath string, args ...string) string {
	addr, err := proc.FreeAddr()
	require.NoError(w.t, err)
	args = append(args, "--host", addr.Addr().String(), "--port", fmt.Sprint(addr.Port()))
	log := filepath.Join(w.home, name+".log")
	w.showOnFailure(log)
	server, err := proc.Start(proc.Spec{Name: name, Args: w.isolated(args), Addr: addr, Log: log})
	require.NoError(w.t, err)
	w.t.Cleanup(server.Kill)

	// These servers start slowly, and the frequent polls of WaitReady would delay them.
	url := "http://" + addr.String()
	require.Eventually(w.t, func() bool {
		response, err := http.Get(url + readyPath)
		if err != nil {
			return !server.Alive()
		}
		_ = response.Body.Close()
		return response.StatusCode == http.StatusOK
	}, programTimeout, time.Second)
	require.True(w.t, server.Alive(), "%s has ended", name)
	return url
}

// driver is a running program that takes the commands of the scenario.
type driver struct {
	t       *testing.T
	cmd     *exec.Cmd
	input   io.Writer
	replies *bufio.Reader
}

func (w *workspace) drive(args []string) *driver {
	log, err := os.CreateTemp(w.home, "driver-*.log")
	require.NoError(w.t, err)
	defer log.Close()
	w.showOnFailure(log.Name())

	args = w.isolated(args)
	d := &driver{t: w.t, cmd: exec.Command(args[0], args[1:]...)}
	d.cmd.Stderr = log
	d.input, err = d.cmd.StdinPipe()
	require.NoError(w.t, err)
	output, err := d.cmd.StdoutPipe()
	require.NoError(w.t, err)
	d.replies = bufio.NewReader(output)
	require.NoError(w.t, d.cmd.Start())
	w.t.Cleanup(d.stop)
	return d
}

// send returns the reply to a command.
func (d *driver) send(command, text string) (reply string) {
	timeout := time.AfterFunc(programTimeout, func() { _ = d.cmd.Process.Kill() })
	defer timeout.Stop()
	_, err := fmt.Fprintln(d.input, command, text)
	require.NoError(d.t, err)
	for {
		line, err := d.replies.ReadString('\n')
		require.NoError(d.t, err, "the driver ended during %s %s", command, text)
		if strings.HasPrefix(line, `"`) {
			require.NoError(d.t, json.Unmarshal([]byte(line), &reply))
			return reply
		}
		d.t.Logf("the program printed: %s", line)
	}
}

// stop kills the program. It may be called again.
func (d *driver) stop() {
	_ = d.cmd.Process.Kill()
	_ = d.cmd.Wait()
}
