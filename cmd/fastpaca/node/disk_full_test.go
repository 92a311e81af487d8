package node

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/wal/walfs"
)

func TestOnlyAFullDiskGetsItsRemedy(t *testing.T) {
	for cause, hasRemedy := range map[syscall.Errno]bool{syscall.ENOSPC: true, syscall.EIO: false} {
		build := Build{Open: func(opt cluster.Options) (*cluster.Node, error) {
			opt.Shard.FS = walfs.NewFaulty(walfs.NewMem(), func(c walfs.Call) walfs.Fault {
				if c.Op == walfs.OpCreate {
					return walfs.Fault{Err: cause}
				}
				return walfs.Fault{}
			})
			return cluster.Open(opt)
		}}
		settings := map[string]string{"FASTPACA_RAFT_DATA_DIR": t.TempDir(), "FASTPACA_LISTEN": "127.0.0.1:0"}
		err := Serve(t.Context(), build, settings, t.Output())
		require.ErrorIs(t, err, cause)
		require.Equal(t, hasRemedy, strings.Contains(err.Error(), "chattr +C"), err)
	}
}
