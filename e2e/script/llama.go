package script

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// LlamaContext is small, because the cost of a prompt grows with the square of its length.
const LlamaContext = 2048

// StartLlama has llama-server serve a generated model, and returns its address. The options are
// those of tiny_model.py. The test must be in a package directly below sdk.
func StartLlama(t testing.TB, name string, options ...string) string {
	t.Helper()
	python, dir := Python(t), t.TempDir()
	program, err := exec.Command("../gateway/llama/server.sh", "path").CombinedOutput()
	if err != nil {
		t.Fatalf("%s(%v)", program, err)
	}
	prose, err := filepath.Glob("../../docs/*.md")
	must(t, err)
	file := filepath.Join(dir, "tiny.gguf")
	run(t, ".", python, slices.Concat([]string{"../gateway/llama/tiny_model.py", file}, prose, options)...)

	addr, err := proc.FreeAddr()
	must(t, err)
	server, err := proc.Start(proc.Spec{Name: name, Addr: addr, Log: filepath.Join(dir, "log"), Args: []string{
		strings.TrimSpace(string(program)), "-m", file, "--alias", name, "-c", fmt.Sprint(LlamaContext), "-np", "1", "-t", "1",
		"--offline", "--no-webui", "--host", addr.Addr().String(), "--port", fmt.Sprint(addr.Port()),
	}, Env: []string{"MKL_NUM_THREADS=1", "OMP_NUM_THREADS=1"}})
	must(t, err)
	t.Cleanup(server.Kill)
	_, err = server.WaitReady(t.Context(), "/health", time.Now(), proc.StartTimeout)
	must(t, err)
	return "http://" + addr.String()
}
