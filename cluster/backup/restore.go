package backup

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/internal/durable"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// Restore writes a backup to an empty data directory, as a cluster of one in standby. No node
// starts on the directory until it has succeeded. After an interruption the same call resumes.
//
// It leaves out the contexts that depend on a corrupt or missing object, and tells lost of them. If
// lost is nil, such an object is an error.
func (r *Repository) Restore(ctx context.Context, m *Manifest, dir string, progress func(shards int), lost func(Loss)) error {
	top, err := r.root(ctx, m)
	if err != nil {
		return err
	}
	s := &cluster.RestoreState{
		Source:  "backup " + m.ID + " of store " + m.StoreID,
		StoreID: m.StoreID, Rules: top.Rules, BackupMs: top.NowMs, Mark: top.Mark, Revoked: top.Revoked,
	}
	return FillDirectory(dir, s, progress, func(files *shard.Restorer, id uint32) (*state.Machine, uint32, error) {
		if err := ctx.Err(); err != nil {
			return nil, 0, err
		}
		p := &packReader{Repository: r}
		var m *state.Machine
		err := r.withContent(ctx, id, &top.Shards[id], lost, func(c shardContent) (err error) {
			if p.cold != nil { // it begins again, without corrupt contexts
				if err := files.Reset(id); err != nil {
					return err
				}
			}
			p.cold = files.Cold()
			var rest []older
			m, rest, _, err = p.loadShard(ctx, id, &top.Shards[id], c)
			if err != nil || len(rest) == 0 {
				return err
			}
			return files.WriteHistory(id, func(add func([]byte, uint64, []byte) error) error { return p.eachOlder(ctx, rest, add) })
		})
		return m, top.Shards[id].Places, err
	})
}

// FillDirectory runs a restore into a data directory. build is called for one shard at a time. It
// writes the shard's history, and returns its state and how many places it has at least.
func FillDirectory(
	dir string, s *cluster.RestoreState, progress func(shards int),
	build func(files *shard.Restorer, shard uint32) (m *state.Machine, places uint32, err error),
) error {
	if err := beginRestore(dir, s); err != nil {
		return err
	}
	lock, err := found.LockDirectory(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	files, err := shard.NewRestorer(dir)
	if err != nil {
		return err
	}
	defer files.Close()
	finished, err := files.Snapshots()
	if err != nil {
		return err
	}
	for id := range uint32(state.Shards) {
		if _, ok := finished[id]; !ok {
			if err := files.Reset(id); err != nil {
				return err
			}
			m, places, err := build(files, id)
			if err == nil {
				err = files.WriteShard(m, places, s.FencedMs)
			}
			if err != nil {
				return err
			}
		}
		if progress != nil {
			progress(int(id) + 1)
		}
	}
	s.Complete = true
	return s.Write(dir)
}

// beginRestore marks dir as holding an unfinished restore, and sets s.FencedMs. It accepts only an
// empty directory, or one with an earlier attempt at the same restore.
func beginRestore(dir string, s *cluster.RestoreState) error {
	if err := durable.MkdirAll(dir); err != nil {
		return err
	}
	earlier, err := cluster.ReadRestoreState(dir)
	if err != nil {
		return err
	}
	if earlier != nil {
		if earlier.Source != s.Source || found.HasContents(filepath.Join(dir, "wal")) {
			return fmt.Errorf("%s holds a restore of %s: continue that one, or empty the directory", dir, earlier.Source)
		}
		s.FencedMs, s.Mark = earlier.FencedMs, earlier.Mark
		return nil
	}
	names, err := found.Contents(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		emptyVolume := slices.Contains(found.StoreFolders(dir), path) && !found.HasContents(path)
		if !emptyVolume && name != "LOCK" && !strings.HasPrefix(name, cluster.RestoreFile) {
			return fmt.Errorf("%s is not empty (it has %s): a restore never overwrites data; choose an empty directory", dir, name)
		}
	}
	s.FencedMs = max(time.Now().UnixMilli(), s.BackupMs+1)
	return s.Write(dir)
}
