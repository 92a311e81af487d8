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
