package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/fastpaca/context-store/shard"
)

// Unreadable is a context that a backup could not read, because it is corrupt in the store.
type Unreadable struct {
	ID string
	// Kept says that the backup has the context as the previous backup had it.
	Kept bool
}

// passCorrupt returns the error of a read, unless it says that the context is corrupt in the store.
// The copy in the previous backup may then be the last good one, so it moves on to this backup, and
// retention cannot delete it.
func (s *shardJob) passCorrupt(ctx context.Context, place uint32, read error) error {
	corrupt, ok := errors.AsType[*shard.CorruptError](read)
	if !ok {
		return read
	}
	e, frames, err := s.olderCopy(ctx, place, corrupt)
	if err != nil && !IsCorrupt(err) {
		return err
	}
	kept := e != nil && err == nil
	s.mu.Lock()
	s.unreadable = append(s.unreadable, Unreadable{ID: corrupt.ID, Kept: kept})
	s.mu.Unlock()
	if !kept {
		return nil
	}
	// The frames are stored again, because their packs may be retired. The entry keeps its old
	// stamp, so the next backup tries the store again.
	s.next.entries[place] = e
	s.delta.Entries = append(s.delta.Entries, e)
	e.frames(func(f *frame) {
		if err == nil {
			err = s.add(ctx, f, frames[0])
			frames = frames[1:]
		}
	})
	return err
}

// olderCopy returns a copy of the context's entry in the previous backup, and the data of its
// frames. The entry is nil if there is none that may be kept.
func (s *shardJob) olderCopy(ctx context.Context, place uint32, corrupt *shard.CorruptError) (_ *entry, frames [][]byte, err error) {
	// After a purge of messages, the older copy would carry their text into a backup whose
	// promotion no longer repeats that purge.
	if s.previous == nil || corrupt.PurgedMs >= s.previous.NowMs {
		return nil, nil, nil
	}
	l, err := s.listing(ctx, s.previous.Shards[s.id].Contexts)
	if err != nil {
		return nil, nil, err
	}
	e := l.entries[place]
	if e == nil || e.ID != corrupt.ID {
		return nil, nil, nil
	}
	packs := packReader{Repository: s.Repository}
	e.frames(func(f *frame) {
		if err == nil {
			var data []byte
			data, err = packs.frame(ctx, f)
			frames = append(frames, data)
		}
	})
	return e, frames, err
}

// complete reports whether the backup has some copy of every context.
func (j *job) complete() bool {
	return !slices.ContainsFunc(j.unreadable, func(u Unreadable) bool { return !u.Kept })
}
