package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMacOverlay(t *testing.T) {
	t.Chdir(t.TempDir())
	for path, head := range map[string]string{
		"a/all.go":           "",
		"a/fast_linux.go":    "",
		"a/fast_other.go":    "//go:build !linux\n",
		"a/unix.go":          "//go:build unix\n",
		"b/poll_test.go":     "//go:build linux\n",
		"c/sysctl_darwin.go": "",
		"c/sysctl_other.go":  "//go:build !darwin\n",
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(head+"\npackage p\n"), 0o600))
	}
	var changed strings.Builder
	require.NoError(t, writeMacOverlay("out", []string{"a", "b", "c"}, &changed))
	require.Equal(t, "a\n", changed.String())

	text, err := os.ReadFile("out/overlay.json")
	require.NoError(t, err)
	var overlay struct{ Replace map[string]string }
	require.NoError(t, json.Unmarshal(text, &overlay))
	copied := overlay.Replace["a/fast_other.go"]
	require.Equal(t, map[string]string{"a/fast_linux.go": "", "b/poll_test.go": "", "a/fast_other.go": copied}, overlay.Replace)
	text, err = os.ReadFile(copied)
	require.NoError(t, err)
	require.Equal(t, "\n\npackage p\n", string(text))
}
