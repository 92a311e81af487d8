package recovery

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster/standby"
)

func TestLinesOfADryRunNamePurges(t *testing.T) {
	var out strings.Builder
	c := &command{stdout: &out, stderr: io.Discard}
	c.printPlan(&standby.Report{Steps: []standby.Step{
		{Action: "purge", Context: "x id=9-9-9", Messages: 2, Purge: "1-2-3"},
		{Action: "update", Context: "y id=8-8-8"},
	}})
	read := func(text string) ([]string, error) {
		path := filepath.Join(t.TempDir(), "skip.txt")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return readPurgeIDs(path)
	}
	purge, _, _ := strings.Cut(out.String(), "\n")
	ids, err := read("\ufeff" + purge + "\r\n\r\n4-5-6\r\n")
	require.NoError(t, err)
	require.Equal(t, []string{"1-2-3", "4-5-6"}, ids)
	_, err = read(out.String())
	require.ErrorContains(t, err, "line 2: not a purge")
	_, err = read("\n")
	require.ErrorContains(t, err, "names no purge")
}
