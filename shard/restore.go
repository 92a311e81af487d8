package shard

import (
	"errors"
	"io"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
)

// restoredTerm is the Raft term of every snapshot that a restore writes.
const restoredTerm = 1

// Restorer writes the files of a data directory that no node uses: for each shard its history and its
// contexts, then its snapshot. A shard is complete once it has a snapshot.
type Restorer struct {
	files   datadir.Dir
	history *history.Store
	idle    *history.Idle
}

// NewRestorer opens dir for a restore. It may hold the files of an interrupted one. atOnce is the
// number of shards that will be written at a time.
func NewRestorer(dir string, atOnce int) (*Restorer, error) {
	files := datadir.Dir{FS: wal.OS(), Path: dir}
	// The store has an encoder for every second core, since a node keeps the others for requests.
	h, err := history.Open(history.Options{FS: files.FS, Dir: datadir.HistoryDir(dir), Shards: state.Shards, Cores: 2 * atOnce})
	if err != nil {
		return nil, err
	}
	idle, err := h.OpenIdle(datadir.IdleDir(dir), nil)
	if err != nil {
		h.Close()
		return nil, err
	}
	return &Restorer{files: files, history: h, idle: idle}, files.Create()
}

// Close releases the files.
func (r *Restorer) Close() { r.history.Close() }

// Snapshots returns the index of the snapshot of each group that has one.
func (r *Restorer) Snapshots() (map[uint32]uint64, error) {
	newest, err := r.files.Newest()
	indexes := map[uint32]uint64{}
	for group, snapshot := range newest {
		indexes[group] = snapshot.Index
	}
	return indexes, err
}

// ShardRestorer writes the files of one shard. Those of different shards may run concurrently.
type ShardRestorer struct {
	dir   *Restorer
	shard uint32
	cold  *history.IdleWriter
}

// Shard returns the writer of a shard. Call its Reset first, and its Close last.
func (r *Restorer) Shard(shard uint32) *ShardRestorer {
	return &ShardRestorer{dir: r, shard: shard, cold: r.idle.Writer(shard)}
}

// Reset removes what an earlier attempt wrote for the shard.
func (r *ShardRestorer) Reset() error {
	r.cold.Abort()
	return errors.Join(r.dir.history.Forget(r.shard), r.dir.idle.Forget(r.shard))
}

// Close drops the records that Finish has not committed.
func (r *ShardRestorer) Close() { r.cold.Abort() }

// Cold returns the cold tier of the shard, for state.Machine.MoveToCold.
func (r *ShardRestorer) Cold() state.ColdWriter { return r.cold }

// WriteHistory writes one history file. each supplies the messages in the order of (key, seq).
func (r *ShardRestorer) WriteHistory(each func(add func(key []byte, seq uint64, json []byte) error) error) error {
	w, err := r.dir.history.Writer(r.shard)
	if err != nil {
		return err
	}
	if err := each(w.Message); err != nil {
		w.Abort()
		return err
	}
	return w.Commit()
}

// Finish completes the shard: it fences m and writes it as a snapshot with at least that many places.
func (r *ShardRestorer) Finish(m *state.Machine, places uint32, fenceMs int64) error {
	c := m.FinishRestore(places, fenceMs, restoredTerm)
	c.SetMeta(soleVoterMeta())
	c.MoveIdleTo(r.cold)
	_, err := r.dir.files.Write(r.shard, c.Info().Index, func(w io.Writer) error {
		if _, err := c.WriteTo(w); err != nil {
			return err
		}
		return r.cold.Commit() // before the snapshot that refers to its records
	})
	return err
}

// soleVoterMeta is the membership of every restored group: the first node of a cluster.
func soleVoterMeta() []byte { return raft.AppendConf(nil, &raft.Conf{Voters: []uint64{1}}) }

// BeginLog writes the snapshot of the placement group, and a log that continues after all
// snapshots. It can be repeated until a node has opened the directory.
func (r *Restorer) BeginLog(placement []byte, segmentBytes int64) error {
	info := state.SnapshotInfo{Shard: PlacementGroup, Index: 1, Term: restoredTerm, Meta: soleVoterMeta()}
	_, err := r.files.Write(info.Shard, info.Index, func(w io.Writer) error {
		_, err := (&placementCapture{info: info, raw: placement}).WriteTo(w)
		return err
	})
	if err != nil {
		return err
	}
	indexes, err := r.Snapshots()
	if err != nil {
		return err
	}
	if len(indexes) != groupCount {
		return errors.New("snapshots of the restore are missing from " + datadir.SnapDir(r.files.Path) + ": empty the directory and restore again")
	}
	return writeRestoredLog(r.files.FS, datadir.WALDir(r.files.Path), indexes, segmentBytes)
}

// writeRestoredLog writes a log that continues after the snapshots of the first len(indexes) groups.
func writeRestoredLog(fs wal.FS, dir string, indexes map[uint32]uint64, segmentBytes int64) error {
	var failed error
	w, err := wal.Open(wal.Options{
		FS: fs, Dir: dir, Groups: groupCount, SegmentBytes: segmentBytes,
		Manual: true, Fatal: func(err error) { failed = err },
	}, nil)
	if err != nil {
		return err
	}
	done := false
	b := wal.NewBatch(func(*wal.Batch) { done = true })
	for group := range uint32(len(indexes)) {
		b.State(group, wal.HardState{Term: restoredTerm, Commit: indexes[group]})
		b.Snapshot(group, indexes[group], restoredTerm, soleVoterMeta())
	}
	w.Submit(b)
	for w.Step() && failed == nil && !done {
	}
	if err := errors.Join(failed, w.Close()); err != nil || done {
		return err
	}
	return errors.New("the log cannot be written: is the disk full?")
}
