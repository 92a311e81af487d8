package node

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlockBytesOnVirtiofs(t *testing.T) {
	require.EqualValues(t, 4096, blockBytes(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}))
}
