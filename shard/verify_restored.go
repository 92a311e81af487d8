package shard

import (
	"fmt"
	"path/filepath"

	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/fastpaca/context-store/wal/walfs"
)

// VerifyRestored is Verify for a directory that a restore has filled. Its log begins with the first
// start, so the check uses an equal log in memory.
func VerifyRestored(dir string) (Contents, error) {
	disk := walfs.ReadOnly(wal.OS())
	newest, err := datadir.Dir{FS: disk, Path: dir}.Newest()
	if err != nil {
		return Contents{}, err
	}
	indexes := map[uint32]uint64{}
	for shard := range uint32(state.Shards) {
		snapshot, exists := newest[shard]
		if !exists {
			return Contents{}, fmt.Errorf("the snapshot of shard %d is missing from %s", shard, datadir.SnapDir(dir))
		}
		indexes[shard] = snapshot.Index
	}
	files := logInMemory{FS: disk, logDir: datadir.WALDir(dir), log: walfs.NewMem()}
	if err := writeRestoredLog(files.log, files.logDir, indexes, wal.MinSegmentBytes(groupCount)); err != nil {
		return Contents{}, err
	}
	return Verify(Options{Dir: dir, FS: files})
}

// logInMemory is a read-only file system that takes the log's folder from another one.
type logInMemory struct {
	walfs.FS
	logDir string
	log    walfs.FS
}

func (l logInMemory) holder(dir string) walfs.FS {
	if dir == l.logDir {
		return l.log
	}
	return l.FS
}

func (l logInMemory) List(dir string) ([]string, error) { return l.holder(dir).List(dir) }

func (l logInMemory) Open(name string) (walfs.File, error) {
	return l.holder(filepath.Dir(name)).Open(name)
}
