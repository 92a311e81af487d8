package wal

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/fastpaca/context-store/wal/walfs/inblocks"
)

// newOutlineRig returns an empty log whose segments have several stretches.
func newOutlineRig(t *testing.T) *eraseRig {
	r := &eraseRig{t: t, mem: walfs.NewMem(), want: make(state, 2), clock: time.Unix(1, 0)}
	r.o = testOptions(inblocks.Wrap(walfs.NewFaulty(r.mem, func(c walfs.Call) walfs.Fault {
		if r.fault == nil {
			return walfs.Fault{}
		}
		return r.fault(c)
	})), 2)
	r.o.Manual, r.o.Now, r.o.SegmentBytes = true, func() time.Time { return r.clock }, 4*stretchBytes
	r.w, _ = recoverState(t, r.o)
	return r
}

func about(subject string) Selector {
	return func(tag uint32) bool { return tag == testTag(0, []byte(subject)) }
}

// readBy runs a pass, and returns how many bytes it read.
func (r *eraseRig) readBy(selects Selector) (read int) {
	r.fault = func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpRead {
			read += c.Len
		}
		return walfs.Fault{}
	}
	r.finish(r.w.Erase(selects))
	return read
}

func TestLaterErasuresSkipEmptyTails(t *testing.T) {
	for name, prepare := range map[string]func(r *eraseRig){
		// The next segment is a spare of the earlier run, whose content is unknown.
		"after a restart": func(r *eraseRig) {
			r.append(1, 1, "other")
			require.NoError(r.t, r.w.Close())
			r.w, _ = recoverState(r.t, r.o)
		},
		"recycled while nearly empty": func(r *eraseRig) {
			for range 5 {
				r.append(0, 1, "secret")
				r.truncate(0)
				r.w.q.ask(func(q *queue) { q.rotate = true })
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newOutlineRig(t)
			prepare(r)
			require.Greater(t, r.readBy(about("nobody")), 3*stretchBytes)
			for range 3 {
				r.append(0, 1, "secret")
				r.truncate(0)
				require.Less(t, r.readBy(secrets), stretchBytes/4)
				r.requireErased()
			}
			r.reopen(r.mem)
		})
	}
}

func TestLaterErasuresReadOnlyWhatConcernsThem(t *testing.T) {
	r := newOutlineRig(t)
	fillWith := func(bytes int) {
		for range bytes / 6000 {
			r.append(1, 1, strings.Repeat("other ", 1000))
		}
	}
	fillWith(20 * stretchBytes)
	r.truncate(1) // for spares and remains
	fillWith(5 * stretchBytes)
	r.append(0, 1, "secret")
	fillWith(5 * stretchBytes)
	r.truncate(0)
	require.Greater(t, r.readBy(about("nobody")), 16*stretchBytes)
	require.Less(t, r.readBy(about("nobody")), 3*stretchBytes/2, "only where the writer has cut into the remains")
	require.NotEmpty(t, filesWith(t, r.mem, "secret"))
	require.Less(t, r.readBy(secrets), 3*stretchBytes)
	r.requireErased()
}

// Subjects are erased one after the other, while their files are recycled and overwritten.
func TestErasuresMissNothingThatEarlierOnesSkipped(t *testing.T) {
	seeds := uint64(4)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		r, rng := newOutlineRig(t), rand.New(rand.NewPCG(seed, 1))
		var alive []string
		for round := range 40 {
			alive = append(alive, fmt.Sprintf("<%04d>", round))
			for range rng.IntN(60) {
				r.append(1, 1, strings.Repeat("other ", 1+rng.IntN(4000)))
				if rng.IntN(8) == 0 {
					r.append(0, 1, strings.Repeat(alive[rng.IntN(len(alive))], 1+rng.IntN(4000)))
				}
			}
			if rng.IntN(4) == 0 {
				r.truncate(1)
			}
			subject := "nobody"
			if rng.IntN(3) > 0 {
				i := rng.IntN(len(alive))
				subject, alive[i] = alive[i], alive[len(alive)-1]
				alive = alive[:len(alive)-1]
				r.truncate(0)
			}
			r.finish(r.w.Erase(about(subject)))
			require.Empty(t, filesWith(t, r.mem, subject), "seed %d, round %d", seed, round)
			require.LessOrEqual(t, len(r.w.erasures.outlines), 2*len(r.w.tab.segs)+MaxFreeSegments)
		}
		require.NotZero(t, r.stats().Recycled)
		r.reopen(r.mem)
	}
}
