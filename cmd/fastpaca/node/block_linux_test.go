package node

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatfsUnitOnVirtiofs(t *testing.T) {
	require.EqualValues(t, 4096, statfsUnit(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}))
}
