package state

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSnapshotOfALaterVersionIsNotCorrupt(t *testing.T) {
	m := NewMachine(0)
	m.rules.Store(NewestRules + 1)
	m.BeginSnapshot(1, 1)
	var file bytes.Buffer
	_, err := m.CaptureSome(math.MaxInt).WriteTo(&file)
	require.NoError(t, err)

	_, _, err = LoadMachine(&file)
	var unread *SnapshotError
	require.ErrorAs(t, err, &unread)
	require.True(t, unread.Newer)
	require.NotContains(t, err.Error(), "corrupt")
}
