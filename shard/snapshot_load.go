package shard

import (
	"bufio"
	"fmt"
	"io"
	"math"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
)

// loaded is a snapshot file that was read and verified.
type loaded struct {
	info      state.SnapshotInfo
	conf      *raft.Conf     // nil in files of version 1.0, which did not carry it
	machine   *state.Machine // of a shard: its contexts stay in the file, which it holds open
	placement []byte         // of the placement group
}

// loadFile reads the snapshot at path. foreign says that another node wrote it. cold reads the
// idle contexts of its shard.
func loadFile(disk wal.FS, path string, foreign bool, cold state.ColdReader) (in loaded, size int64, err error) {
	f, err := disk.Open(path)
	if err != nil {
		return in, 0, err
	}
	file := state.NewRecordFile(f, path)
	file.ReadPartsWith(cold)
	defer file.Release()
	if size, err = f.Size(); err != nil {
		return in, 0, err
	}
	read := func() io.Reader { return bufio.NewReaderSize(io.NewSectionReader(f, 0, size), int(min(size, 1<<20))) }
	if in.info, err = state.ReadSnapshotInfo(read()); err != nil {
		return in, 0, err
	}
	if in.info.Shard == PlacementGroup {
		in.placement, in.info, err = loadPlacement(read())
	} else {
		in.machine, in.info, err = state.OpenSnapshot(file.Retain(), size, foreign)
	}
	if err == nil && in.machine != nil {
		in.machine.ReadColdWith(cold)
	}
	if err == nil {
		in.conf, err = snapshotConf(&in.info)
	}
	if err != nil {
		in.drop()
	}
	return in, size, err
}

// loadHeader is loadFile without the state.
func loadHeader(disk wal.FS, path string) (in loaded, err error) {
	f, err := disk.Open(path)
	if err != nil {
		return in, err
	}
	defer func() { _ = f.Close() }() // only read
	in.info, err = state.ReadSnapshotInfo(io.NewSectionReader(f, 0, math.MaxInt64))
	if err != nil {
		return in, err
	}
	in.conf, err = snapshotConf(&in.info)
	return in, err
}

// drop lets go of what in holds open, if it is not used.
func (in *loaded) drop() {
	if in.machine != nil {
		in.machine.Drop()
	}
}

// named says what the file is called now. Nobody else has the machine yet.
func (in *loaded) named(path string) {
	if in.machine != nil {
		in.machine.NameSnapshot(path)
	}
}

// snapshotConf returns the membership in a snapshot's meta data, or nil if it has none.
func snapshotConf(info *state.SnapshotInfo) (*raft.Conf, error) {
	if len(info.Meta) == 0 {
		return nil, nil
	}
	c, err := raft.DecodeConf(info.Meta)
	if err != nil {
		return nil, fmt.Errorf("the membership in the snapshot of group %d: %w", info.Shard, err)
	}
	return &c, nil
}
