package transport

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// driver makes one call with these further environment entries, and returns its result.
type driver func(t *testing.T, env []string, args ...string) string

// Run runs each case with the driver program that command starts.
func Run(t *testing.T, command ...string) {
	runCases(t, programDriver(command))
}

// RunWithoutProxies is Run for a client that does not read the proxy variables.
func RunWithoutProxies(t *testing.T, command ...string) {
	direct := slices.DeleteFunc(loadCases(t), func(c testCase) bool { return c.Proxy })
	runEach(t, direct, programDriver(command))
}

// programDriver starts command for each call.
func programDriver(command []string) driver {
	return func(t *testing.T, env []string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), command[0], slices.Concat(command[1:], args)...)
		cmd.Env = append(slices.DeleteFunc(os.Environ(), affectsTransport), env...)
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		require.NoError(t, err, "%s%s", out, &stderr)
		return strings.TrimSpace(string(out))
	}
}

// RunForking is Run for a program whose start costs more than its call. It starts once, reads a line
// {"env":[...],"args":[...]} for each case, makes the call in a fork, and prints a JSON string.
func RunForking(t *testing.T, command ...string) {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = slices.DeleteFunc(os.Environ(), affectsTransport)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	cases, results := json.NewEncoder(stdin), json.NewDecoder(stdout)
	runCases(t, func(t *testing.T, env []string, args ...string) (result string) {
		require.NoError(t, cases.Encode(map[string][]string{"env": env, "args": args}))
		require.NoError(t, results.Decode(&result))
		return result
	})
	require.NoError(t, stdin.Close())
	require.NoError(t, cmd.Wait())
}
