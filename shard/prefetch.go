package shard

import (
	"bytes"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/state"
)

// A follower loads the evicted contexts of new entries on another goroutine, and applies the group's
// entries afterwards (late.go), so that its loop does not wait for the disk. A leader has them
// loaded before it proposes (group.preload).

// prefetchBytesMax is how much log may wait for loads, in memory. A follower that falls further
// behind applies it anyway, which slows its leader down.
const prefetchBytesMax = 4 << 20

// prefetching belongs to the group's loop.
type prefetching struct {
	running bool
	ids     [][]byte // for the next run
}

// prefetch has the evicted contexts of entries loaded.
func (g *group) prefetch(entries []raft.Entry) {
	if g.machine == nil || g.loop.node.opt.Manual {
		return
	}
	if parked, _ := g.machine.Parked(); parked == 0 {
		return
	}
	for i := range entries {
		if entries[i].Kind != raft.KindNormal {
			continue
		}
		id := state.CommandID(entries[i].Data)
		if id != nil && g.machine.Asleep(id) && g.lateBytes <= prefetchBytesMax {
			g.prefetching.ids = append(g.prefetching.ids, bytes.Clone(id))
		}
	}
	g.runPrefetch()
}

// runPrefetch starts the next run, unless one is under way.
func (g *group) runPrefetch() {
	p, m, ids := &g.prefetching, g.machine, g.prefetching.ids
	if p.running || len(ids) == 0 || m == nil {
		return
	}
	p.running, p.ids = true, nil
	go func() {
		for _, id := range ids {
			_, _ = m.Find(id) // Apply meets an error again, and handles it
		}
		g.loop.box.do(func() {
			p.running, g.hurry = false, true
			g.runPrefetch()
			g.loop.touch(g)
		})
	}()
}

// awaitsPrefetch reports whether committed entries have to wait for a load.
func (g *group) awaitsPrefetch() bool {
	return g.prefetching.running && g.lateBytes <= prefetchBytesMax
}
