package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFindsWhatOnlyLinuxHas(t *testing.T) {
	if testing.Short() {
		t.Skip("it loads the standard library of two systems")
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	for name, text := range map[string]string{
		"go.mod":    "module sample\n",
		"a.go":      `package sample; import "syscall"; func Thread() int { return syscall.Gettid() }`,
		"a_test.go": `package sample; import "syscall"; func flags() int { return syscall.O_DIRECT }`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	require.NoError(t, check(dir, "linux"))
	err = check(dir, "darwin")
	require.ErrorContains(t, err, "syscall.Gettid")
	require.ErrorContains(t, err, "syscall.O_DIRECT")
}
