package shard

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/state"
)

// A follower stops before a committed entry whose context is evicted. Another goroutine loads the
// context, and the group goes on from that entry (late.go), so the loop does not wait for the disk.
//
// A leader has its contexts loaded before it proposes (group.preload). It never stops at an entry of
// its own term, because the reads of second.go then rely on it having applied all that it has committed.
// It does stop at those that it has inherited: a node whose reads hang may be the only one that can win an
// election, and its loop has to go on replicating, voting and handing over.

const (
	// prefetchBytesMax is how much log may wait for a load, in memory. Beyond it the follower takes
	// no more entries, and its leader sends them again.
	prefetchBytesMax = 4 << 20
	// prefetchMax bounds the contexts of one run, which all come into memory before any is used.
	prefetchMax = 64
)

// prefetching belongs to the group's loop.
type prefetching struct {
	running bool
	index   uint64     // of the entry at which the last run began
	hold    state.Hold // of that entry, which does not wait twice
}

// mustPrefetch reports whether a committed entry has to wait for a load.
func (g *group) mustPrefetch(e *raft.Entry) bool {
	opt := &g.loop.node.opt
	if opt.Manual && opt.DelayRead == nil {
		return false
	}
	if g.raft.IsLeader() && (e.Term == g.raft.Term() || g.raft.SoleVoter()) {
		return false
	}
	// An entry waits only once. If its load has failed, Apply meets the error again and handles it.
	return e.Index != g.prefetching.index && g.needsLoad(e)
}

// needsLoad reports whether applying an entry would read the disk.
func (g *group) needsLoad(e *raft.Entry) bool {
	return g.machine != nil && e.Kind == raft.KindNormal && g.machine.NeedsLoad(e.Data)
}

// prefetch gives the rest of a Ready's committed entries back to raft, until their contexts are loaded.
func (g *group) prefetch(entries []raft.Entry) {
	var loads [][]byte // commands
	// The first entry does not count as waiting log, or one large message would stop replication.
	g.lateBytes = -int64(len(entries[0].Data))
	for i := range entries {
		g.lateBytes += int64(len(entries[i].Data)) + entryOverhead
		sameContext := func(cmd []byte) bool { return bytes.Equal(state.CommandID(cmd), state.CommandID(entries[i].Data)) }
		hasRoom := len(loads) < prefetchMax && g.lateBytes <= g.prefetchLimit()
		if hasRoom && g.needsLoad(&entries[i]) && !slices.ContainsFunc(loads, sameContext) {
			loads = append(loads, bytes.Clone(entries[i].Data))
		}
	}
	g.prefetching.hold.Release()
	g.prefetching = prefetching{running: true, index: entries[0].Index, hold: g.holds.Take(entries[0].Data)}
	g.raft.Postpone(entries[0].Index)
	g.raft.Late(g.lateness())
	m := g.machine
	g.loop.node.goRead(func() {
		before := m.Bytes()
		for _, cmd := range loads {
			err := m.Preload(cmd)
			for errors.Is(err, errNoRoom) {
				// A committed entry cannot be rejected, and Apply would load it outside the limit.
				time.Sleep(tickInterval)
				err = m.Preload(cmd)
			}
			if m.Bytes()-before > g.prefetchLimit() {
				break // further loads could evict these contexts before they are used
			}
		}
		g.loop.box.do(func() {
			g.prefetching.running, g.hurry = false, true
			g.loop.touch(g)
		})
	})
}

// prefetchLimit is prefetchBytesMax on this node.
func (g *group) prefetchLimit() int64 { return g.loop.node.opt.Memory.Scale(prefetchBytesMax) }

// prefetchFull reports whether too much log waits for a load.
func (g *group) prefetchFull() bool {
	return g.prefetching.running && g.lateBytes > g.prefetchLimit()
}
