//go:build planted

package shard

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/planted"
)

// The simulation rarely brings a former member back with purged text, so a test that does must find this bug.
func TestPlantedReturnedNotErased(t *testing.T) {
	run := func(bug planted.Bug) (string, error) {
		cmd := exec.Command(os.Args[0], "-test.run=^TestReturnedReplicaErasesMessages$")
		cmd.Env = append(os.Environ(), planted.Variable+"="+bug.String())
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := run(planted.None)
	require.NoError(t, err, out)

	out, err = run(planted.ReturnedNotErased)
	require.Error(t, err, out)
	require.Contains(t, out, "the files are never clean")
}
