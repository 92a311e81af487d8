package shard

import (
	"errors"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/internal/pulse"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/diskwait"
	"github.com/fastpaca/context-store/wal/walfs"
)

// The node measures its disk here: the syncs of the log, and the reads of the files that hold
// contexts. Package steer compares the result with those of the peers, and returns a DiskPlan.

const (
	// probeEvery bounds the load of probes, and is well within diskwait.Window.
	probeEvery = time.Second
	// probeFiles is how many files a probe reads. A cache below the file system may hold one.
	probeFiles = 3
)

// DiskHealth is how the disk has responded lately.
type DiskHealth struct {
	Syncs diskwait.Reading
	// Reads is Known only if one is slow, or after a probe. A fast read proves nothing, since it may
	// have come from the page cache.
	Reads diskwait.Reading
}

// DiskPlan is what a node does about its disk.
type DiskPlan struct {
	// Probe has it test its reads, because those of some node are slow.
	Probe bool
	// Avoid sends requests to other replicas; see abandon.go.
	Avoid bool
}

type diskState struct {
	syncs, reads diskwait.Gauge
	avoided      atomic.Bool
	detached     atomic.Int64  // reads of awaitRead in flight
	closed       chan struct{} // ends watchDisk
	readWait     time.Duration // at the last sample; belongs to sampleDisk

	probing    atomic.Bool
	probeShard uint32 // the last one probed; guarded by probing

	// These are in Options.Nanos, or 0.
	nextProbe, probedUntil, exitAt atomic.Int64
}

// timeReads returns fs for files from which contexts and messages are read.
func (n *Node) timeReads(fs walfs.FS) walfs.FS {
	return diskwait.TimeReads(n.observeReads(fs), &n.disk.reads)
}

// DiskHealth returns the state of the disk. Any goroutine.
func (n *Node) DiskHealth() DiskHealth {
	h := DiskHealth{Syncs: n.disk.syncs.Read(), Reads: n.disk.reads.Read()}
	h.Reads.Known = h.Reads.Longest >= diskwait.Slow || n.opt.Nanos() < n.disk.probedUntil.Load()
	return h
}

// SetDiskPlan carries out a plan. It does not block.
func (n *Node) SetDiskPlan(plan DiskPlan) {
	d := &n.disk
	d.avoided.Store(plan.Avoid)
	now := n.opt.Nanos()
	if plan.Probe && now >= d.nextProbe.Load() && d.probing.CompareAndSwap(false, true) {
		d.nextProbe.Store(now + int64(probeEvery))
		n.goRead(n.probeDisk)
	}
}

// AvoidsDisk returns DiskPlan.Avoid. Any goroutine.
func (n *Node) AvoidsDisk() bool { return n.disk.avoided.Load() }

// goRead runs read outside the loops.
func (n *Node) goRead(read func()) {
	switch {
	case !n.opt.Manual:
		go read()
	case n.opt.DelayRead == nil:
		read()
	default:
		op := n.disk.reads.Begin()
		n.opt.DelayRead(func() {
			op.End()
			read()
		})
	}
}

// probeDisk reads a few blocks from the device.
func (n *Node) probeDisk() {
	d := &n.disk
	defer d.probing.Store(false)
	succeeded := false
	for _, path := range n.probePaths() {
		op := d.reads.Begin()
		err := walfs.Probe(n.opt.FS, path)
		op.End()
		succeeded = succeeded || err == nil // a compaction may have removed one
	}
	if succeeded {
		d.probedUntil.Store(n.opt.Nanos() + int64(diskwait.Window))
	}
}

// probePaths returns files of the cold tier, others each time, or else a segment of the log.
func (n *Node) probePaths() (paths []string) {
	d := &n.disk
	for i := 0; i < state.Shards && len(paths) < probeFiles; i++ {
		d.probeShard = (d.probeShard + 1) % state.Shards
		if path := n.idle.OldestFile(d.probeShard); path != "" {
			paths = append(paths, path)
		}
	}
	if len(paths) > 0 {
		return paths
	}
	dir := datadir.WALDir(n.opt.Dir)
	names, _ := n.opt.FS.List(dir) // after an error, the disk's state stays unknown
	for _, name := range names {
		if strings.HasSuffix(name, ".wal") {
			return []string{filepath.Join(dir, name)}
		}
	}
	return nil
}

// watchDisk takes samples until Close has returned.
func (n *Node) watchDisk() {
	t := pulse.NewTicker(diskwait.Interval)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-n.disk.closed:
			return
		}
		if n.disk.reads.Lingers() || n.disk.syncs.Lingers() {
			// The disk may have responded, while the goroutine waits for a processor. A timer
			// jumps that queue, so go to its end.
			runtime.Gosched()
		}
		t.Next()
		n.sampleDisk()
	}
}

var errDiskAtExit = errors.New("the shutdown timeout has passed while the node waits for its disk, but every acknowledged write is on disk")

func (n *Node) sampleDisk() {
	d := &n.disk
	readsHung := d.readWait >= diskwait.Hang
	d.readWait = d.reads.Sample()
	syncWait := d.syncs.Sample()
	if d.readWait >= diskwait.Hang && !readsHung {
		n.opt.Logf("disk_read_hangs")
	}
	exitAt := d.exitAt.Load()
	if exitAt != 0 && n.opt.Nanos() >= exitAt && max(d.readWait, syncWait) >= diskwait.Slow {
		n.fatal(errDiskAtExit)
	}
}

// LimitShutdown has Options.Fatal called if the node still waits for a slow disk when the timeout
// ends. Close waits for snapshots and other work, whose reads cannot be interrupted.
func (n *Node) LimitShutdown(timeout time.Duration) {
	const exitTime = 4 * diskwait.Interval
	// Even the shortest timeout leaves a sound disk time for its last syncs.
	wait := max(timeout-exitTime, diskwait.Hang)
	n.disk.exitAt.Store(n.opt.Nanos() + int64(wait))
}
