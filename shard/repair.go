package shard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
)

// A corrupt or missing record of an idle context is repaired by the healer, from the first of these
// that works:
//
//  1. this node's memory, if the context is there unchanged;
//  2. another replica that has the context in the same state, wherever it lies there;
//  3. a new snapshot, if the context is in memory and has changed;
//  4. the leader's snapshot, for which the replica is rebuilt (rebuild.go). It keeps its cold tier,
//     so little is transferred.
//
// A replica that needs the record to apply an entry cannot wait, and takes the last way at once.
// Meanwhile requests for that context fail, and nothing else does.

// repairTries is how often the other replicas must have answered that they lack a record before
// the replica is rebuilt. A snapshot is requested in between.
const repairTries = 2

// errNoCopy says that every other replica was asked for a record in vain.
var errNoCopy = errors.New("no other replica has the context in the same state")

// repair makes the idle contexts of a shard readable.
func (h *healer) repair(job hurt) error {
	n, g := h.node, h.node.groups[job.shard]
	var inUse history.Refs
	var begun, alone bool
	if g.loop.call(func() {
		if begun = g.tasks.begin(taskHeal); begun {
			inUse, alone = g.machine.ColdRefs(), n.opt.FetchRecord == nil || g.raft.SoleVoter()
		}
	}) != nil {
		return history.ErrClosed
	}
	if !begun {
		return ErrBusy
	}
	defer func() { _ = g.loop.call(func() { g.tasks.end(taskHeal) }) }()
	// The snapshot's records count, too: a start would replay the log on them.
	live, err := n.liveRecords(g.id, inUse, nil)
	part := lostPart(err)
	if part != nil {
		live = history.SortRefs(append(inUse, part.Ref))
	} else if err != nil {
		return err
	}
	g.judgeAllNext()
	left, err := h.restoreRecords(g, n.idle.Missing(g.id, live), alone, job.tries == 0)
	g.corrupt.Store(&left)
	if m := g.live.Load(); m != nil {
		m.SetDamaged(len(left) > 0)
	}
	if len(left) == 0 && part != nil {
		return ErrBusy // the next attempt can read the rest of the snapshot
	}
	if len(left) == 0 {
		return err
	}
	g.loop.box.do(func() {
		if g.snap.wanted = true; !alone && errors.Is(err, errNoCopy) && job.tries >= repairTries {
			g.loop.corruptionFound(g, err)
		}
	})
	if alone {
		return errAlone
	}
	return err
}

// restoreRecords writes new copies of missing records. It returns those that are left, and the last
// reason for that.
func (h *healer) restoreRecords(g *group, missing history.Refs, alone, first bool) (left history.Refs, err error) {
	n := h.node
	w := n.idle.Writer(g.id)
	defer w.Abort()
	restored := 0
	before := g.corrupt.Load()
	known := before != nil && len(*before) == len(missing)
	for _, ref := range missing {
		_, damage := n.idle.Check(g.id, ref)
		if damage == nil {
			continue
		}
		if first && len(left)+restored == 0 && (!alone || !known) {
			n.stats.historyErrors.Add(1)
			n.opt.Logf("idle_context_corrupt", "shard", g.id, "contexts", len(missing), "error", damage.Error())
		}
		record, failed := n.Record(g.id, ref), damage
		reachable := err == nil || errors.Is(err, errNoCopy)
		if record == nil && !alone && reachable {
			if record, failed = n.opt.FetchRecord(g.id, ref); failed == nil {
				record, failed = state.Matching(record, ref.Sum), errNoCopy
			}
			if record == nil {
				err = failed
			}
		}
		if record == nil {
			left = append(left, ref)
			continue
		}
		if err := w.Add(ref, record); err != nil {
			return missing, err
		}
		restored++
	}
	if err := w.Commit(); err != nil {
		return missing, err
	}
	if restored > 0 {
		n.stats.repaired.Add(uint64(restored))
		n.opt.Logf("idle_context_repaired", "shard", g.id, "contexts", restored)
		g.loop.box.do(func() { g.compactIn(0) })
	}
	return left, err
}

// Record returns the record of an idle context, or nil if this replica has the context in no state
// with that sum. It is the other end of Options.FetchRecord.
func (n *Node) Record(shard uint32, ref history.Ref) []byte {
	g := n.group(shard)
	if g == nil || shard == PlacementGroup {
		return nil
	}
	if ref.HasTwin() && !n.idle.Has(shard, ref) {
		ref = ref.Twin()
	}
	if n.idle.Has(shard, ref) {
		if record, err := n.idle.Read(nil, shard, ref); err == nil {
			return record
		}
	}
	m := g.live.Load()
	if ref.Ordinal >= m.Places() {
		return nil
	}
	c, _ := m.Peek(ref.Ordinal) // nil after an error
	var encode func() []byte
	if c == nil || g.loop.call(func() { encode = c.Encoder(ref.Sum) }) != nil {
		return nil
	}
	return encode()
}

// corruptionFound stops a replica whose state cannot be read, until the leader has replaced that.
func (l *loop) corruptionFound(g *group, err error) {
	if g.state().takesPart() {
		l.lossFound(g, unreadable, 0, err)
	}
}

// canRebuild reports whether err is about a record that the leader's snapshot can replace. solo
// says that the group has no other voter.
func canRebuild(opt *Options, err error, solo bool) bool {
	return coldError(err) && opt.FetchRecord != nil && !solo
}

// checkIdle looks at a start for the records that a snapshot refers to. Where other replicas have
// them the node starts and asks there; a node that is alone names the damage and stops.
func (n *Node) checkIdle(r *recovered) error {
	missing := n.idle.Missing(r.id, r.machine.ColdRefs())
	if len(missing) == 0 {
		return nil
	}
	// The snapshot has loaded, so each missing part has an intact twin.
	missing = slices.DeleteFunc(missing, history.Ref.HasTwin)
	if len(missing) == 0 || n.opt.FetchRecord != nil && !r.solo {
		n.heals.recordDamaged(r.id)
		return nil
	}
	_, err := n.idle.Check(r.id, missing[0])
	return fmt.Errorf("shard %d: %d idle contexts cannot be read, for example %q: %w; restore a backup, or run fastpaca rescue",
		r.id, len(missing), r.machine.ColdID(missing[0]), err)
}
