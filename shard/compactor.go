package shard

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/fastpaca/context-store/internal/pace"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
)

// compactor removes garbage from the files of idle contexts, for one shard at a time.
// Only snapshots make garbage, so it looks at a shard after each, and after an erasure.
type compactor struct {
	node  *Node
	queue worklist[*group] // a group is queued at most once (compactState.queued)
	background
}

// compactState belongs to the group's loop.
type compactState struct {
	at     int64 // tick from which a compaction is due; 0: none is
	queued bool
}

// resumeWithin is how long the records of a broken transfer wait for the next attempt.
const resumeWithin = 10 * time.Minute

func newCompactor(n *Node) *compactor {
	c := &compactor{node: n}
	c.background.init(n)
	c.queue.init()
	c.queue.clock = n.stats.logged.Load
	return c
}

func (c *compactor) run() { c.queue.run(c.retrying(c.step), c.stop, c.done) }

// compactIn has the group's files looked at after d. On the loop.
func (g *group) compactIn(d time.Duration) { g.compact.at = g.loop.now + 1 + int64(d/tickInterval) }

// maybeCompact queues the group when its time has come. On the loop, once a tick.
func (g *group) maybeCompact() {
	c := &g.compact
	if c.at == 0 || c.at > g.loop.now || c.queued {
		return
	}
	if c.at = 0; g.machine != nil && !g.loop.node.idle.Empty(g.id) {
		c.queued = true
		g.loop.node.compacts.queue.push(g)
	}
}

// step does one compaction. False: there is none now.
func (c *compactor) step() bool {
	c.pause = false
	g, ok := c.queue.pop()
	if !ok {
		return false
	}
	n, begun := c.node, false
	var inUse history.Refs
	_ = g.loop.call(func() { // closed: nothing is begun
		if g.compact.queued = false; !n.reserve.exclusive.Load() && g.tasks.begin(taskCompact) {
			begun, inUse = true, g.machine.ColdRefs()
		} else if g.compact.at == 0 {
			g.compactIn(retryAfter)
		}
	})
	if !begun {
		return true
	}
	worked, err := n.compactShard(g.id, inUse)
	_ = g.loop.call(func() {
		if g.tasks.end(taskCompact); worked {
			g.compactIn(0)
		} else if err != nil {
			g.compactIn(resumeWithin)
		}
	})
	c.pause = err != nil
	n.idleFailed(g.id, err)
	return true
}

// compactShard does one compaction, if one is due. The caller holds taskCompact.
func (n *Node) compactShard(shard uint32, inUse history.Refs) (worked bool, err error) {
	// Snapshot files only add live records, so they are read only if inUse leaves work.
	if !n.idle.CompactionDue(shard, inUse) {
		return false, nil
	}
	job := n.beginJob(shard)
	live, err := n.liveRecords(shard, inUse, job.Yield)
	if err != nil {
		return false, err
	}
	worked, _, err = n.idle.Compact(n.filesOf(job), shard, live)
	if outOfSpace(err) {
		worked, _, err = n.idle.Reclaim(shard, live)
	}
	return worked, err
}

// liveRecords returns the records of a shard that must stay: those that its machine has in use, and
// those of every snapshot file from which a start could begin. No snapshot of the shard may be
// written or received meanwhile.
func (n *Node) liveRecords(shard uint32, inUse history.Refs, steps pace.Stepper) (history.Refs, error) {
	snapshots, err := n.files.Snapshots(shard)
	if err != nil {
		return nil, err
	}
	for _, snapshot := range snapshots {
		refs, err := n.readColdRefs(snapshot.Path, steps)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // an older one, removed just now
			return nil, err
		}
		inUse = append(inUse, refs...)
	}
	return history.SortRefs(inUse), nil
}

// readColdRefs is state.ReadColdRefs of the snapshot at path.
func (n *Node) readColdRefs(path string, steps pace.Stepper) (history.Refs, error) {
	f, err := n.opt.FS.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	refs, err := state.ReadColdRefs(io.NewSectionReader(f, 0, size), steps)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return refs, nil
}

// idleFailed counts and logs an error of the files of idle contexts, if it is one. A failed sync
// ends the process: nothing that the page cache says can be believed any more.
func (n *Node) idleFailed(shard uint32, err error) {
	if err == nil {
		return
	}
	if history.SyncFailed(err) {
		n.fatal(err)
	}
	n.stats.parkErrors.Add(1)
	n.opt.Logf("park_failed", "shard", shard, "error", err.Error())
}
