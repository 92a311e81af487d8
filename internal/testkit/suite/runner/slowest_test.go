package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSlowest(t *testing.T) {
	var events []byte
	add := func(action, name string, seconds int) {
		events = fmt.Appendf(events, `{"Action":%q,"Package":"%swal","Test":%q,"Elapsed":%d}`, action, module, name, seconds)
	}
	for i := range 30 {
		add("pass", fmt.Sprint("Test", i), i)
	}
	add("fail", "TestParallel/a", 70)
	add("pass", "TestParallel/b", 60)
	add("fail", "TestParallel", 0)
	add("fail", "", 500) // the package
	log := filepath.Join(t.TempDir(), "unit.jsonl")
	require.NoError(t, os.WriteFile(log, events, 0o644))

	var out strings.Builder
	require.NoError(t, printSlowest([]string{log}, &out))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Len(t, lines, 20)
	require.Equal(t, []string{"70", "s", "unit", "wal", "TestParallel"}, strings.Fields(lines[0]))
	require.Equal(t, []string{"29", "s", "unit", "wal", "Test29"}, strings.Fields(lines[1]))
}
