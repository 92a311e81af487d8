// Package golden pins stored and transmitted formats to the files in a package's testdata.
package golden

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Update is the flag -update, which rewrites the files.
var Update = flag.Bool("update", false, "rewrite the golden files: only together with a format's version")

// File returns the content of testdata/name. With -update, it first writes got there.
func File(t *testing.T, name string, got []byte) []byte {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *Update {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	return want
}

// Equal compares got with testdata/name, and returns the file's content. Released nodes have
// written or sent those bytes, so a difference is a broken format.
func Equal(t *testing.T, name string, got []byte) []byte {
	t.Helper()
	want := File(t, name, got)
	require.Equal(t, string(want), string(got), "testdata/%s: run with -update only if the format's version was raised", name)
	return want
}

// EqualDump is Equal for a file that holds a hex dump.
func EqualDump(t *testing.T, name string, got []byte) {
	t.Helper()
	Equal(t, name, []byte(hex.Dump(got)))
}
