package shard

import (
	"time"

	"github.com/fastpaca/context-store/wal/walfs"
)

// aheadShare, in percent of the ceiling of loads, bounds the memory of all that is read ahead.
const aheadShare = 10

// ReserveAhead implements readahead.Memory. It takes no room that a load waits for.
//
// The reservation is never one of q.large: its holder may itself wait in the queue, which then has
// to notice that it is stuck.
func (q *loadQueue) ReserveAhead(bytes int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	overShare := q.ceiling > 0 && q.ahead+bytes > q.ceiling/100*aheadShare
	// Each of these reads may also reserve its size as a load, and should not have to wait for that.
	asLoads := q.ahead + bytes
	if overShare || len(q.waiting) > 0 || !q.HasRoom(bytes+asLoads) {
		return false
	}
	q.ahead += bytes
	q.reserved += bytes
	q.advance()
	return true
}

// ReleaseAhead implements readahead.Memory.
func (q *loadQueue) ReleaseAhead(bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ahead -= bytes
	q.reserved -= bytes
	q.advance()
}

// observeReads returns a file system that tells n.ahead how long its reads take. The disk's gauge
// is too coarse to tell the page cache from a healthy disk.
func (n *Node) observeReads(fs walfs.FS) walfs.FS {
	if n.ahead == nil {
		return fs
	}
	return observedFS{fs, n}
}

type observedFS struct {
	walfs.FS
	node *Node
}

func (d observedFS) Open(name string) (walfs.File, error) {
	f, err := d.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return observedFile{f, d.node}, nil
}

type observedFile struct {
	walfs.File
	node *Node
}

func (f observedFile) ReadAt(p []byte, off int64) (int, error) {
	began := f.node.opt.Nanos()
	n, err := f.File.ReadAt(p, off)
	f.node.ahead.Observe(n, time.Duration(f.node.opt.Nanos()-began))
	return n, err
}
