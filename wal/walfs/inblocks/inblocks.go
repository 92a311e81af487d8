// Package inblocks gives tests a walfs.BlockWriter where there is no disk.
package inblocks

import (
	"fmt"
	"io"
	"unsafe"

	"github.com/fastpaca/context-store/wal/walfs"
)

// Wrap returns fs with files that are a walfs.BlockWriter each, by WriteAt and Sync. Every so often it does half of a write
// and says that it cannot. It panics where its user breaks the rules.
func Wrap(fs walfs.FS) walfs.FS { return blockFS{fs} }

type blockFS struct{ walfs.FS }

func (b blockFS) Create(name string) (walfs.File, error) { return inBlocks(b.FS.Create(name)) }

func (b blockFS) Open(name string) (walfs.File, error) { return inBlocks(b.FS.Open(name)) }

func inBlocks(f walfs.File, err error) (walfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &blockFile{File: f}, nil
}

type blockFile struct {
	walfs.File
	unsynced bool
	writes   int
}

// blockRefusal is how many of a file's WriteBlocks it takes for one to be refused.
const blockRefusal = 7

// WriteAt skips the leading bytes that do not change. A disk rewrites them with their block in any case, but
// in a crash walfs.Mem may tear any byte of an unsynced write.
func (f *blockFile) WriteAt(p []byte, off int64) (int, error) {
	have := make([]byte, len(p))
	n, err := f.ReadAt(have, off)
	if err != nil && err != io.EOF {
		return 0, err
	}
	same := 0
	for same < n && p[same] == have[same] {
		same++
	}
	f.unsynced = true
	n, err = f.File.WriteAt(p[same:], off+int64(same))
	return same + n, err
}

func (f *blockFile) Sync() error {
	if err := f.File.Sync(); err != nil {
		return err
	}
	f.unsynced = false
	return nil
}

func (f *blockFile) WriteBlocks(p []byte, off int64) (done bool, err error) {
	at := uintptr(unsafe.Pointer(unsafe.SliceData(p)))
	if f.unsynced || len(p) == 0 || (at|uintptr(len(p))|uintptr(off))%walfs.DirectAlign != 0 {
		panic(fmt.Sprintf("walfs: WriteBlocks of %d bytes at %#x to %d, unsynced: %v", len(p), at, off, f.unsynced))
	}
	if f.writes++; f.writes%blockRefusal == 0 {
		_, err := f.WriteAt(p[:len(p)/2], off)
		return false, err
	}
	if _, err := f.WriteAt(p, off); err != nil {
		return false, err
	}
	return true, f.Sync()
}
