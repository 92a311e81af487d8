package shard

import (
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
)

// Contents says how much a data directory holds.
type Contents struct {
	Contexts, Snapshots int
	Entries             uint64 // of the log, after the snapshots
	HistoryFiles        int64  // of the cold tier
	Faults              []Fault
}

// Verify checks the data directory of a stopped node, and changes nothing in it. It runs the
// recovery of a start, and also reads what a start leaves for later: every context in the
// snapshots and the cold tier, every block of the history files, and the entries that wait for
// their commit. An error is about files. The entries that cannot be applied are in c.Faults.
func Verify(opt Options) (c Contents, err error) {
	opt.tryAll = true
	n, err := openOffline(opt)
	// A shard stops at its first fault. Each round leaves out those of the rounds before.
	for err == nil && len(n.Faults()) > 0 {
		opt.skip = append(opt.skip, n.Faults()...)
		_ = n.Close() // it has written nothing
		n, err = openOffline(opt)
	}
	c.Faults = opt.skip
	if err != nil {
		return c, err
	}
	defer func() { _ = n.Close() }() // it has written nothing
	var errs []error
	for _, g := range n.groups[:state.Shards] {
		c.Contexts += g.machine.Len()
		err := verifyShard(n.history, g.id, g.machine)
		if err == nil {
			err = n.verifyRecords(g)
		}
		errs = append(errs, err)
	}
	var st history.Stats
	n.history.Stats(&st)
	c.Snapshots, c.Entries, c.HistoryFiles = int(n.replay.Snapshots), uint64(n.replay.Entries), st.Files+n.idle.Stats().Files
	return c, errors.Join(errs...)
}

// OpenReadOnly opens the directory of a stopped node for a look at its groups, and changes no file.
// Options.Placement gets every entry of its log, also those that wait for their commit.
func OpenReadOnly(opt Options) (*Node, error) {
	opt.tryPlacement = true
	return openOffline(opt)
}

// openOffline recovers a node that changes no file and does nothing by itself.
func openOffline(opt Options) (*Node, error) {
	opt.setDefaults()
	opt.FS, opt.Manual, opt.FetchMessages, opt.FetchRecord = walfs.ReadOnly(opt.FS), true, nil, nil
	opt.SegmentBytes = maxVerifySegment // no spare has this size, so none is begun as a segment
	opt.Fatal = func(error) {}          // nothing is written
	opt.offline = true
	return Open(opt)
}

const maxVerifySegment = 4<<30 - 4096

// verifyRecords checks all records and pieces of a shard, since the load of a context leaves out its bodies.
func (n *Node) verifyRecords(g *group) error {
	for _, ref := range g.machine.ColdRefs() {
		_, err := n.idle.Check(g.id, ref)
		if err != nil && ref.IsPart() {
			return &state.PartError{Ref: ref, Cause: err}
		}
		if err != nil {
			return &state.RecordError{Cold: true, ID: g.machine.ColdID(ref), Err: err}
		}
	}
	return nil
}

// verifyShard checks that h is intact, and has each message that has left m for no archive.
func verifyShard(h *history.Store, shard uint32, m *state.Machine) error {
	runs, err := m.Evicted() // it decodes every context
	if err = errors.Join(err, h.Damage(shard), h.Verify(shard)); err != nil {
		return err
	}
	for _, r := range runs {
		for seq := r.From; seq <= r.To; {
			last, err := h.Covered(shard, r.Key, seq)
			if err == nil && last < seq {
				id, _ := state.SplitHistoryID(r.ID)
				err = fmt.Errorf("message %d of context %q is in no history file", seq, id)
			}
			if err != nil {
				return err
			}
			seq = last + 1
		}
	}
	return nil
}
