package backup

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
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
// lost is nil, such an object is an error. Several shards are restored at a time, but the calls of progress
// and lost never overlap.
func (r *Repository) Restore(ctx context.Context, m *Manifest, dir string, progress func(shards int), lost func(Loss)) error {
	top, err := r.root(ctx, m)
	if err != nil {
		return err
	}
	s := &cluster.RestoreState{
		Source:  "backup " + m.ID + " of store " + m.StoreID,
		StoreID: m.StoreID, Rules: top.Rules, BackupMs: top.NowMs, Mark: top.Mark, Revoked: top.Revoked,
	}
	var terminal sync.Mutex
	progress = withLock(&terminal, progress)
	lost = withLock(&terminal, lost)
	return FillDirectory(ctx, dir, s, r.restoreWorkers(), progress, func(ctx context.Context, files *shard.ShardRestorer, id uint32) error {
		release, err := r.memory.reserve(ctx, restoreCost(top.contextsIn(id)))
		if err != nil {
			return err
		}
		defer release()
		m, err := r.restoreContent(ctx, files, id, &top.Shards[id], lost)
		if err != nil {
			return err
		}
		return files.Finish(m, top.Shards[id].Places, s.FencedMs)
	})
}

// withLock returns a function that calls f under mu, or nil if f is nil.
func withLock[T any](mu *sync.Mutex, f func(T)) func(T) {
	if f == nil {
		return nil
	}
	return func(value T) {
		mu.Lock()
		defer mu.Unlock()
		f(value)
	}
}

// restoreContent writes the records and the history of a shard, and returns its state.
func (r *Repository) restoreContent(
	ctx context.Context, files *shard.ShardRestorer, id uint32, top *shardRoot, lost func(Loss),
) (m *state.Machine, err error) {
	p := &packReader{Repository: r}
	err = r.withContent(ctx, id, top, lost, func(c shardContent) (err error) {
		if p.cold != nil { // it begins again, without corrupt contexts
			if err := files.Reset(); err != nil {
				return err
			}
		}
		p.cold = files.Cold()
		var rest []older
		m, rest, _, err = p.loadShard(ctx, id, top, c)
		if err != nil || len(rest) == 0 {
			return err
		}
		return files.WriteHistory(func(add func([]byte, uint64, []byte) error) error { return p.eachOlder(ctx, rest, add) })
	})
	return m, err
}

// FillDirectory runs a restore into a data directory, and sets s.FencedMs. It calls write for each shard
// that an earlier attempt has not finished, for atOnce of them at a time. write ends with files.Finish.
func FillDirectory(
	ctx context.Context, dir string, s *cluster.RestoreState, atOnce int, progress func(shards int),
	write func(ctx context.Context, files *shard.ShardRestorer, shard uint32) error,
) error {
	if err := beginRestore(dir, s); err != nil {
		return err
	}
	lock, err := found.LockDirectory(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	files, err := shard.NewRestorer(dir, atOnce)
	if err != nil {
		return err
	}
	defer files.Close()
	finished, err := files.Snapshots()
	if err != nil {
		return err
	}
	var mu sync.Mutex
	done := 0
	err = eachShard(ctx, atOnce, func(ctx context.Context, id uint32) error {
		if _, ok := finished[id]; !ok {
			own := files.Shard(id)
			defer own.Close()
			if err := own.Reset(); err != nil {
				return err
			}
			if err := write(ctx, own, id); err != nil {
				return err
			}
		}
		mu.Lock()
		defer mu.Unlock()
		done++
		if progress != nil {
			progress(done)
		}
		return nil
	})
	if err != nil {
		return err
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
