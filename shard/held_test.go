package shard

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// The WAL is late in finding out whether its next segment fits on the disk.
func TestAppendsWaitBeforeTheReserveOfTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		allocation error
		want       state.Code
	}{
		"the segment fits": {nil, state.CodeOK},
		"the disk is full": {syscall.ENOSPC, state.CodeStorageFull},
	} {
		t.Run(name, func(t *testing.T) {
			suite.InFakeTime(t, func(t *testing.T) {
				var late atomic.Bool
				known := make(chan struct{})
				o := testOptions(walfs.NewFaulty(walfs.NewMem(), func(call walfs.Call) walfs.Fault {
					if !late.Load() || call.Op != walfs.OpAllocate || !strings.Contains(call.Path, "/wal/") {
						return walfs.Fault{}
					}
					return walfs.Fault{Hang: known, Err: c.allocation}
				}))
				n := openNode(t, o)
				late.Store(true)
				require.Equal(t, state.CodeOK, put(n, "gone"))
				code := put(n, "filler")
				for code == state.CodeOK {
					_, code = appendText(n, "filler", strings.Repeat("filler ", 5000))
				}
				var stats wal.Stats
				n.wal.Stats(&stats)
				purged := doCmd(n, "gone", state.EncodePurge(nil, []byte("gone")))
				time.AfterFunc(time.Second, func() { close(known) })
				_, waited := appendText(n, "filler", "more")
				require.NoError(t, n.Close())

				require.Equal(t, state.CodeOverloaded, code, "the wait is bounded, and nothing was written")
				require.Greater(t, stats.RoomBytes, o.SegmentBytes/2)
				require.Equal(t, state.CodeOK, purged)
				require.Equal(t, c.want, waited)
				require.Zero(t, n.inflight.Load())
			})
		})
	}
}
