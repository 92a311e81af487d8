package steer

import (
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
)

// Reason says why a node is unfit to lead. The numbers are on the wire: never reuse one.
type Reason uint8

// The reasons. Health.Assess chooses among several.
const (
	Fit     Reason = iota
	Freezes        // it has stopped responding several times within a minute
	Slow           // it responds much later than the others: a slow link, or too little CPU
	WrongClock
	MissingLink // it does not reach a node that the others reach
	MemoryFull
	DiskFull
	Stopping
	SlowDisk  // its reads or syncs take much longer than those of the others
	ReadsHang // and a quorum of the others have sound disks, so it is not ready either
	Reasons   // the number of reasons
)

var reasonNames = [Reasons]string{
	"", "freezes", "slow", "wrong_clock", "missing_link", "memory_full", "disk_full", "stopping", "slow_disk", "reads_hang",
}

// String returns the name in the status, the metrics and the log.
func (r Reason) String() string {
	if r >= Reasons {
		return "unknown" // of a newer build
	}
	return reasonNames[r]
}

// Fitness is a node's verdict on itself. The zero value is fit.
type Fitness struct {
	Reason     Reason
	Recovering bool // the reason has passed, and the quiet period has not
}

// severity orders the states by what they cost clients. Leaderships only move to a lower one, so
// that unfit nodes do not pass them around.
type severity uint8

const (
	healthy severity = iota
	degraded
	failsSome // the requests of the node that it does not reach, or those that need its disk
	rejectsWrites
	exits
)

func (f Fitness) severity() severity {
	switch {
	case f.Reason == Fit:
		return healthy
	case f.Reason == Stopping:
		return exits
	case f.Recovering:
		return degraded
	case f.Reason == MissingLink || f.Reason == SlowDisk:
		return failsSome
	case f.Reason == MemoryFull || f.Reason == DiskFull || f.Reason == ReadsHang:
		return rejectsWrites
	}
	return degraded
}

// NoRoom reports whether the node's log is full now, so that it cannot be counted on to follow.
func (f Fitness) NoRoom() bool { return f == Fitness{Reason: DiskFull} }

// cannotRead reports whether the node's reads hang now. It votes, but soon stops following.
func (f Fitness) cannotRead() bool { return f == Fitness{Reason: ReadsHang} }

// View is the result of Health.Assess. It is immutable, so any goroutine may read it.
type View struct {
	Unfit   []UnfitNode // this node included
	Missing []uint64    // nodes that most peers reach and this node does not
	Time    Time
	Disk    shard.DiskPlan
	// Zones has an entry for each member that this process has heard from. It is nil if none has a zone.
	Zones place.Zones

	linked         []uint64 // peers that this node reaches, and that reach it
	reachedByPeers []uint64 // nodes that any connected peer reaches
	quorums
}

// UnfitNode is a node that should lead nothing.
type UnfitNode struct {
	ID uint64
	Fitness
}

// Of returns the fitness of node id. A node that is down has no verdict, and counts as fit.
func (v *View) Of(id uint64) Fitness {
	for _, x := range v.Unfit {
		if x.ID == id {
			return x.Fitness
		}
	}
	return Fitness{}
}

// IsFit reports whether nothing is known against node id.
func (v *View) IsFit(id uint64) bool { return v.Of(id).Reason == Fit }
