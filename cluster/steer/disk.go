package steer

import (
	"time"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/wal/diskwait"
)

// A node compares its syncs with those of its peers, and its reads with their reads. Replicas sync
// the same writes, but only one of them may be reading. So while any node reports a slow read, all
// probe their disks.

const (
	// slowReadsFor is how much of diskwait.Window slow reads must fill. The requests that wait for
	// them still have to find another leader within their 2.5 s.
	slowReadsFor = 500 * time.Millisecond
	// slowSyncsFor is longer, because a leader commits through its followers meanwhile.
	slowSyncsFor = 1500 * time.Millisecond
)

// DiskWait is the longest recent wait for one kind of operation. 0 is unknown, and n is n-1 steps
// of waitStep.
type DiskWait uint8

const waitStep = 50 * time.Millisecond

// DiskReport is what a node tells its peers about its disk.
type DiskReport struct{ Syncs, Reads DiskWait }

func diskWaitOf(r diskwait.Reading) DiskWait {
	if !r.Known {
		return 0
	}
	// Of two disks that hang, the one that began later is no better.
	return DiskWait(min(r.Longest, diskwait.Hang)/waitStep) + 1
}

func (w DiskWait) duration() time.Duration { return time.Duration(max(w, 1)-1) * waitStep }

func (w DiskWait) isSlow() bool { return w.duration() >= diskwait.Slow }

// isFarBelow reports whether w is known to be much shorter than other.
func (w DiskWait) isFarBelow(other DiskWait) bool {
	// w was rounded down, so a disk at 90 ms must not count as one at 50.
	return w != 0 && slowFactor*(w.duration()+waitStep/2) < other.duration()
}

// judgeDisk returns ReadsHang, SlowDisk or Fit. h.disk is the report of own.
func (h *Health) judgeDisk(own shard.DiskHealth) Reason {
	readsFaster := func(n *Note) bool { return n.Disk.Reads.isFarBelow(h.disk.Reads) }
	syncsFaster := func(n *Note) bool { return n.Disk.Syncs.isFarBelow(h.disk.Syncs) }
	sound := 0
	for _, p := range h.peers {
		if p.isWitness() && readsFaster(p.note) && p.note.Disk.Syncs.duration() < diskwait.Hang {
			sound++
		}
	}
	soundQuorum := 2*sound > len(h.peers)+1
	switch {
	case own.Reads.Current >= diskwait.Hang && soundQuorum:
		return ReadsHang
	case own.Reads.SlowFor >= slowReadsFor && h.mostPeers(readsFaster):
		return SlowDisk
	case own.Syncs.SlowFor >= slowSyncsFor && h.mostPeers(syncsFaster):
		return SlowDisk
	}
	return Fit
}

// planDisk returns View.Disk, once h.own is up to date.
func (h *Health) planDisk() (plan shard.DiskPlan) {
	slow := h.disk.Reads.isSlow()
	// Any reason counts: a graver one hides that of the disk, and the verdict lapses while a peer restarts.
	plan.Avoid = slow && h.own.Reason != Fit
	for _, p := range h.peers {
		if p.isWitness() && (slow || p.note.Disk.Reads.isSlow()) {
			plan.Probe = true
		}
	}
	return plan
}
