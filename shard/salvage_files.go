package shard

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
)

// A salvage writes a complete set of files into rescue.tmp, with hard links for those that stay as
// they are. Renaming that to rescue.new commits it. Then the old directories move to
// rescue.old-TIME and the new ones into their place. The log moves out first and in last, so that
// no node starts on a mixture, and FinishSalvage completes what a crash has interrupted.
const (
	salvageTmp = "rescue.tmp"
	salvageNew = "rescue.new"
	salvageOld = "rescue.old"
)

// salvageFiles are the new files. The methods that a salvager calls do nothing on nil.
type salvageFiles struct {
	dir, tmp string
	log      *wal.WAL
	batch    *wal.Batch
	durable  bool // the batch that was submitted last
	failed   error
	history  *history.Store // nil: only the log is replaced
	oldFiles []string       // of the history
	oldIdle  []string
}

// beginLog begins a salvage that replaces only the log.
func beginLog(dir string) (_ *salvageFiles, err error) {
	f := &salvageFiles{dir: dir, tmp: filepath.Join(dir, salvageTmp)}
	if err := errors.Join(os.RemoveAll(f.tmp), wal.OS().MkdirAll(f.tmp)); err != nil {
		return nil, err
	}
	f.batch = wal.NewBatch(func(*wal.Batch) { f.durable = true })
	f.log, err = wal.Open(wal.Options{
		Dir: datadir.WALDir(f.tmp), Groups: groupCount, Manual: true, SoftLimitBytes: 1 << 50, Fatal: func(err error) { f.failed = err },
	}, nil)
	return f, err
}

// beginOthers lets the salvage replace the snapshots and the cold tier too.
func (f *salvageFiles) beginOthers() (err error) {
	if err := errors.Join(f.files().Create(), wal.OS().MkdirAll(datadir.IdleDir(f.tmp))); err != nil {
		return err
	}
	if f.oldFiles, err = wal.OS().List(datadir.HistoryDir(f.dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if f.oldIdle, err = wal.OS().List(datadir.IdleDir(f.dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f.history, err = history.Open(history.Options{Dir: datadir.HistoryDir(f.tmp), Shards: state.Shards})
	return err
}

// close ends the writing, and removes what was not committed.
func (f *salvageFiles) close() {
	_ = f.log.Close() // commit has seen its error
	if f.history != nil {
		f.history.Close()
	}
	_ = os.RemoveAll(f.tmp) // the next salvage tries again
}

func (f *salvageFiles) beginGroup(id uint32, snapshot *state.SnapshotInfo) {
	if f != nil && snapshot.Index > 0 {
		f.batch.Snapshot(id, snapshot.Index, snapshot.Term, snapshot.Meta)
	}
}

// salvageBatch is how much of the new log is synced at a time.
const salvageBatch = 8 << 20

func (f *salvageFiles) entry(id uint32, commit uint64, e wal.Entry) error {
	if f == nil {
		return nil
	}
	if f.batch.Entry(id, commit, e); f.batch.Bytes() < salvageBatch {
		return nil
	}
	return f.flush()
}

func (f *salvageFiles) endGroup(id uint32, hs wal.HardState) {
	if f != nil {
		f.batch.State(id, hs)
	}
}

func (f *salvageFiles) flush() error {
	f.durable = false
	f.log.Submit(f.batch)
	for !f.durable && f.log.Step() {
	}
	if !f.durable {
		return errors.Join(errors.New("the new log cannot be written; it needs as much disk space as the old one"), f.failed)
	}
	f.batch.Reset()
	return nil
}

// link keeps the snapshot or cold file at path.
func (f *salvageFiles) link(path string) error {
	if f == nil {
		return nil
	}
	return os.Link(path, filepath.Join(f.tmp, filepath.Base(filepath.Dir(path)), filepath.Base(path)))
}

func (f *salvageFiles) linkHistory(id uint32) error {
	if f == nil {
		return nil
	}
	return f.linkShard(id, datadir.HistoryDir(f.dir), f.oldFiles)
}

func (f *salvageFiles) linkIdle(id uint32) error {
	if f == nil {
		return nil
	}
	return f.linkShard(id, datadir.IdleDir(f.dir), f.oldIdle)
}

// linkShard keeps those of the files in dir that belong to a shard.
func (f *salvageFiles) linkShard(id uint32, dir string, names []string) error {
	for _, name := range names {
		if of, ok := history.ShardOf(name); ok && of == id {
			if err := f.link(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// files returns the new data directory.
func (f *salvageFiles) files() datadir.Dir { return datadir.Dir{FS: wal.OS(), Path: f.tmp} }

func (f *salvageFiles) writeSnapshot(id uint32, index uint64, data []byte) error {
	if f == nil {
		return nil
	}
	_, err := f.files().Write(id, index, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
	return err
}

// writeHistory writes the messages that fill adds as the whole history of a shard. On nil it calls
// fill all the same, which notes what is lost.
func (f *salvageFiles) writeHistory(id uint32, fill func(add func(key string, seq uint64, message []byte) error) error) error {
	if f == nil {
		return fill(func(string, uint64, []byte) error { return nil })
	}
	w, err := f.history.Writer(id)
	if err != nil {
		return err
	}
	if err := fill(func(key string, seq uint64, message []byte) error { return w.Message([]byte(key), seq, message) }); err != nil {
		w.Abort()
		return err
	}
	return w.Commit()
}

// commit puts the new files in place, and returns the directory with the old ones.
func (f *salvageFiles) commit() (kept string, err error) {
	disk := wal.OS()
	if err := f.flush(); err != nil {
		return "", err
	}
	err = f.log.Close()
	if f.history != nil {
		err = errors.Join(err, f.files().SyncSnapshots(), disk.SyncDir(datadir.HistoryDir(f.tmp)), disk.SyncDir(datadir.IdleDir(f.tmp)))
	}
	if err := errors.Join(err, disk.SyncDir(f.tmp)); err != nil {
		return "", err
	}
	if err := moveDurably(f.tmp, filepath.Join(f.dir, salvageNew)); err != nil {
		return "", err
	}
	return FinishSalvage(f.dir)
}

// FinishSalvage puts the files of a committed salvage in place, and returns the directory with the
// old ones. That is empty if there is no such salvage. The caller holds the lock of dir.
func FinishSalvage(dir string) (kept string, err error) {
	next, old := filepath.Join(dir, salvageNew), filepath.Join(dir, salvageOld)
	if _, err := os.Stat(next); err != nil {
		return "", nil
	}
	// Both names must be durable before files move. A killed process may not have synced next.
	if err := errors.Join(wal.OS().MkdirAll(old), wal.OS().SyncDir(dir)); err != nil {
		return "", err
	}
	for _, in := range []func(string) string{datadir.WALDir, datadir.SnapDir, datadir.HistoryDir, datadir.IdleDir} {
		if _, err := os.Stat(in(next)); err == nil { // or else the new one is in place already
			if err := moveDurably(in(dir), in(old)); err != nil {
				return "", fmt.Errorf("moving the old files away, which cannot be on a volume of their own: %w", err)
			}
		}
	}
	for _, in := range []func(string) string{datadir.IdleDir, datadir.HistoryDir, datadir.SnapDir, datadir.WALDir} {
		if err := moveDurably(in(next), in(dir)); err != nil {
			return "", err
		}
	}
	kept = old + time.Now().UTC().Format("-20060102T150405.000")
	return kept, errors.Join(moveDurably(old, kept), os.Remove(next))
}

// RescueFolders returns the names of the folders in a data directory that have the files from before a salvage.
func RescueFolders(dir string) []string {
	names, _ := fs.Glob(os.DirFS(dir), salvageOld+"*") // the pattern is valid
	return names
}

// moveDurably renames from, if it exists.
func moveDurably(from, to string) error {
	if err := os.Rename(from, to); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(wal.OS().SyncDir(filepath.Dir(to)), wal.OS().SyncDir(filepath.Dir(from)))
}
