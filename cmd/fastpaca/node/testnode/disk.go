package testnode

import (
	"time"

	"github.com/fastpaca/context-store/wal/walfs"
)

// DelayReads makes each read from the disks of nodes take so long. It also affects the reads that wait.
func (c *Cluster) DelayReads(delay time.Duration, which ...int) {
	for _, m := range c.chosen(which) {
		m.readDelay.Store(int64(delay))
	}
}

// FillDisks leaves the disks of nodes no free space, until free is called. Their logs are full once
// they need another segment.
func (c *Cluster) FillDisks(which ...int) (free func()) {
	for _, m := range c.chosen(which) {
		m.disk.SetCapacity(1)
	}
	return func() {
		for _, m := range c.chosen(which) {
			m.disk.SetCapacity(0)
		}
	}
}

// IsFull reports whether the log of a node is full.
func (c *Cluster) IsFull(node int) bool { return c.members[node].process.node.Load().Shard().Full() }

func (m *member) slowDisk() walfs.FS { return slowFS{m.disk, m} }

type slowFS struct {
	*walfs.Mem
	member *member
}

func (d slowFS) Open(name string) (walfs.File, error) {
	f, err := d.Mem.Open(name)
	if err != nil {
		return nil, err
	}
	return slowFile{f, d.member}, nil
}

type slowFile struct {
	walfs.File
	member *member
}

func (f slowFile) ReadAt(p []byte, off int64) (int, error) {
	for began := time.Now(); time.Since(began) < time.Duration(f.member.readDelay.Load()); {
		time.Sleep(50 * time.Millisecond)
	}
	return f.File.ReadAt(p, off)
}
