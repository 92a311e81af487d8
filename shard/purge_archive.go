package shard

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/shard/state"
)

// archivePurges is the part of purges that the archive has (state.PurgeInArchive). Package archive
// does the work on the shard's leader, in the order that keeps purged text from coming back:
//
//  1. Each replica reports that its files are clean. It has applied the purge by then, and what it
//     had read before for the archive has arrived there or never will (Node.BeginSending).
//  2. The leader deletes the rows of the purged id, and says so (Node.PurgedInArchive).
//  3. It goes into the log with the replicas' reports, as that of state.ArchiveNode.
//  4. Only then a new context with the same id is archived.
//
// The leader deletes once before 1, too: a replica may be away for days.
type archivePurges struct {
	clean [state.Shards]atomic.Uint64 // purges up to here have left the archive, as this node knows
	fault atomic.Pointer[string]      // why the archive keeps them

	mu      sync.Mutex
	sending map[uint64]struct{} // numbers of what is on its way
	next    uint64
}

// BeginSending must be called before messages are read for the archive, and end when they are
// stored there or given up.
func (n *Node) BeginSending() (end func()) {
	a := &n.archived
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sending == nil {
		a.sending = map[uint64]struct{}{}
	}
	a.next++
	number := a.next
	a.sending[number] = struct{}{}
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.sending, number)
	}
}

// newest returns the number of what was begun last.
func (a *archivePurges) newest() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.next
}

// sent says whether all up to a number has ended.
func (a *archivePurges) sent(through uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for number := range a.sending {
		if number <= through {
			return false
		}
	}
	return true
}

// ArchivePurge is what the archive has to delete for a shard.
type ArchivePurge struct {
	Purged []state.PurgedID // in the order of Index
	// Settled: up to this index no replica sends rows of purged contexts any more.
	Settled uint64
	// BatchEvery is not 0 if all of Purged are expiries, which are deleted in batches this far apart.
	BatchEvery time.Duration
}

// archiveBatchMax bounds ArchivePurge.BatchEvery. Operators raise Options.EraseDeadline to save writes on the
// nodes, which must not keep text in the archive for hours.
const archiveBatchMax = 5 * time.Second

// PurgesInArchive returns what the archive may still have of purged contexts, if this node leads
// the shard. tried is the newest purge that was deleted before it was settled: there is nothing to
// do unless there are newer ones, or others were settled.
func (n *Node) PurgesInArchive(group uint32, tried uint64) (p ArchivePurge) {
	m := n.groups[group].live.Load()
	if n.LeftInArchive(group) == 0 {
		return p
	}
	members, reports := n.Erasers(group)
	p.Settled = m.NewestPurge()
	for _, id := range members {
		i := slices.IndexFunc(reports, func(r state.NodeClean) bool { return r.Node == id })
		switch {
		case id == state.ArchiveNode:
		case i < 0:
			p.Settled = 0
		default:
			p.Settled = min(p.Settled, reports[i].Clean)
		}
	}
	clean := n.archived.clean[group].Load()
	if m.NewestPurge() > tried || p.Settled > clean {
		p.Purged = slices.DeleteFunc(m.PurgedInArchive(), func(x state.PurgedID) bool { return x.Index <= clean })
	}
	if len(p.Purged) > 0 && p.Purged[0].Index > m.UrgentPurge() {
		// The eraser plans with three quarters of the deadline, and the last deletion follows it.
		p.BatchEvery = min(n.opt.EraseDeadline/4, archiveBatchMax)
	}
	return p
}

// LeftInArchive returns of how many purged contexts the archive may have rows, 0 if this node does
// not lead the shard.
func (n *Node) LeftInArchive(group uint32) int {
	if m := n.groups[group].live.Load(); m != nil && n.Leads(group) {
		return m.LeftInArchive()
	}
	return 0
}

// PurgedInArchive says that the archive has nothing of what was purged up to an index. It has to be
// settled.
func (n *Node) PurgedInArchive(group uint32, through uint64) {
	if clean := &n.archived.clean[group]; clean.Load() < through { // one goroutine stores
		clean.Store(through)
	}
}

// ArchiveClean returns up to which purge of a shard the archive is clean, as this node knows since
// its start.
func (n *Node) ArchiveClean(group uint32) uint64 { return n.archived.clean[group].Load() }

// ArchiveFault notes why the archive cannot delete what is purged, for receipts. nil: it can.
func (n *Node) ArchiveFault(err error) {
	if err == nil {
		n.archived.fault.Store(nil)
		return
	}
	text := err.Error()
	n.archived.fault.Store(&text)
}

// ArchiveHasPurged says whether the archive may have rows of a purged context with this id, so that
// those of a new one have to wait.
func (n *Node) ArchiveHasPurged(id string) bool {
	m := n.groups[state.Of([]byte(id))].live.Load()
	return m != nil && m.ArchiveHasPurged(id)
}

// LiveSince is state.Reader.LiveSince of a shard.
func (n *Node) LiveSince(group uint32) uint64 {
	if m := n.groups[group].live.Load(); m != nil {
		return m.LiveSince()
	}
	return 0
}
