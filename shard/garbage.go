package shard

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/fastpaca/context-store/internal/pace"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
)

// judge finds the garbage among the group's records, for the eraser and the compactor. The caller holds
// taskErase or taskCompact.
func (g *group) judge(inUse history.Refs, steps pace.Stepper) (*history.Verdict, error) {
	n := g.loop.node
	if n.idle.Empty(g.id) {
		return n.idle.Judge(g.id, nil), nil
	}
	live, err := n.liveRecords(g.id, inUse, steps)
	if err != nil {
		return nil, err
	}
	return n.idle.Judge(g.id, live), nil
}

// confirmStep is how many records one pass of the loop confirms: some tens of microseconds.
const confirmStep = 1024

var errMisjudged = errors.New("a record that is in use was taken for garbage, and is kept: this is a bug, please report it")

// confirmGarbage is a history.Confirm. It checks each record against what its context refers to now, so
// that a wrong verdict destroys nothing.
func (g *group) confirmGarbage(doomed []history.Ref) error {
	for refs := range slices.Chunk(doomed, confirmStep) {
		misjudged := false
		err := g.loop.call(func() {
			misjudged = slices.ContainsFunc(refs, g.machine.Records().Has)
			if misjudged {
				g.snap.wanted = true
			}
		})
		if err != nil {
			return err
		}
		if misjudged {
			g.loop.node.stats.misjudged.Add(1)
			return errMisjudged
		}
	}
	return nil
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
