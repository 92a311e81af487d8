package state

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

// goldenRaw is golden for a snapshot. It compares the header and the raw bytes, since their compression
// belongs to a library.
func goldenRaw(t *testing.T, name string, got []byte) {
	t.Helper()
	want := golden.File(t, name, got)
	wantRaw, wantInfo, err := ReadRaw(bytes.NewReader(want), math.MaxInt)
	require.NoError(t, err)
	gotRaw, gotInfo, err := ReadRaw(bytes.NewReader(got), math.MaxInt)
	require.NoError(t, err)
	require.Equal(t, want[:snapshotHeaderSize], got[:snapshotHeaderSize])
	require.Equal(t, wantRaw, gotRaw)
	require.Equal(t, wantInfo, gotInfo)
}
