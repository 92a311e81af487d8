package shard

import (
	"time"

	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
)

// TrimHistory removes history files whose messages have all been in an archive for as long as keep.
// It waits for the disk, and leaves out shards whose files are in use otherwise: call it again and
// again.
func (n *Node) TrimHistory(keep time.Duration) {
	for _, g := range n.groups[:state.Shards] {
		begun := false
		if g.loop.call(func() { begun = g.machine != nil && g.tasks.begin(taskHistory) }) != nil {
			return // the node is being closed
		}
		if !begun {
			continue
		}
		err := n.history.Trim(g.id, history.Trimming{
			Now: n.unixSeconds(), Keep: uint32(keep / time.Second),
			Archived: n.archivedIn(g),
		})
		_ = g.loop.call(func() { g.tasks.end(taskHistory) }) // closed: nobody asks any more
		n.historyFailed(g.id, err)
	}
}

// archivedIn is history.Trimming.Archived. It looks at all contexts of the shard when it is asked
// first: one by one, those that are on disk only would come back into memory.
func (n *Node) archivedIn(g *group) func(name string) uint64 {
	var archived map[string]uint64
	return func(name string) uint64 {
		if archived == nil {
			archived = n.archivedSeqs(g)
		}
		return archived[name]
	}
}

// archivedSeqs returns how far each context is archived, by its name in history files.
func (n *Node) archivedSeqs(g *group) map[string]uint64 {
	archived := map[string]uint64{}
	entries, _ := n.Index(g.id) // without them no file counts as archived
	for _, e := range entries {
		if e.Archived > 0 {
			_, key := state.SplitHistoryID(e.HistoryID())
			archived[key] = e.Archived
		}
	}
	return archived
}

func (n *Node) unixSeconds() uint32 { return uint32(n.opt.NowMs() / 1000) }
