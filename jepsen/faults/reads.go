package faults

import (
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/wal/walfs"
)

// slowReads delays the reads of the files that it opens, as if nothing were cached. It lies above
// package inblocks, whose writes read too.
type slowReads struct {
	walfs.FS
	delay *atomic.Int64 // a change also affects the reads that wait
}

// Open implements walfs.FS.
func (d slowReads) Open(name string) (walfs.File, error) {
	f, err := d.FS.Open(name)
	if err != nil {
		return nil, err
	}
	slow := slowFile{f, d.delay}
	if blocks, ok := f.(walfs.BlockWriter); ok {
		return slowBlockFile{slow, blocks}, nil
	}
	return slow, nil
}

type slowFile struct {
	walfs.File
	delay *atomic.Int64
}

type slowBlockFile struct {
	slowFile
	walfs.BlockWriter
}

// ReadAt implements walfs.File.
func (f slowFile) ReadAt(p []byte, off int64) (int, error) {
	for began := time.Now(); time.Since(began) < time.Duration(f.delay.Load()); {
		time.Sleep(10 * time.Millisecond)
	}
	return f.File.ReadAt(p, off)
}
