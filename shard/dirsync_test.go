package shard

import (
	"errors"
	"syscall"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// Each directory sync of an operation fails in turn. A retry could succeed without making anything
// durable, so every one must end the process.
func TestFailedDirectorySyncIsFatal(t *testing.T) {
	suite.Sequential(t)
	// The operations return the injected error, and a real process would not go on after it.
	for name, operate := range map[string]func(r *coldRig){
		"purge": func(r *coldRig) {
			r.do(state.EncodePurge(nil, []byte(r.ids[0])))
			r.background(1000)
		},
		"forget": func(r *coldRig) {
			r.g.raft.StepDown()
			_ = r.n.Forget(r.g.id)
		},
		"rebuild": func(r *coldRig) {
			r.g.loop.corruptionFound(r.g, errors.New("as a test"))
			if _, err := r.n.Losses(); err == nil {
				_ = r.n.Rebuild(r.g.id, 2, 7, 10)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for turn := 0; ; turn++ {
				r := newColdRig(t, state.NewestRules, 2)
				var fatal error
				r.n.opt.Fatal = func(err error) { fatal = err }
				var synced []string
				r.fault = func(c walfs.Call) (f walfs.Fault) {
					if c.Op != walfs.OpSyncDir {
						return f
					}
					if len(synced) == turn {
						f.Err = syscall.EIO
					}
					synced = append(synced, c.Path)
					return f
				}
				operate(r)
				if turn == len(synced) { // all have had their turn
					require.NoError(t, fatal)
					require.GreaterOrEqual(t, turn, 4, synced)
					return
				}
				require.ErrorIs(t, fatal, syscall.EIO, "the last of %v", synced[:turn+1])
			}
		})
	}
}
