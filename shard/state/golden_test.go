package state

import (
	"bytes"
	"flag"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the golden files in testdata/")

// golden compares got with testdata/name. What is in there has been on somebody's disk: a difference is a
// broken format, unless the format's version was raised.
func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		require.NoError(t, os.MkdirAll("testdata", 0o755))
		require.NoError(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got), "%s: run with -update only if the format's version was raised", path)
}

// goldenRaw is golden for a snapshot. It compares the header and the raw bytes, since their compression
// belongs to a library.
func goldenRaw(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		require.NoError(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	wantRaw, wantInfo, err := ReadRaw(bytes.NewReader(want), math.MaxInt)
	require.NoError(t, err)
	gotRaw, gotInfo, err := ReadRaw(bytes.NewReader(got), math.MaxInt)
	require.NoError(t, err)
	require.Equal(t, want[:snapshotHeaderSize], got[:snapshotHeaderSize])
	require.Equal(t, wantRaw, gotRaw)
	require.Equal(t, wantInfo, gotInfo)
}
