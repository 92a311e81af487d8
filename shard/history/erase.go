package history

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// Erasing. Files are immutable, so that a context or message that is to be forgotten leaves them as
// they are written anew without it. Only files that have something of it are; each alone, so that
// none grows, and others get their turn after each. The new file covers the same generations under
// a name that says how often that was done:
//
//	003-0000000000000001-0000000000000008.hist       written
//	003-0000000000000001-0000000000000008-e1.hist    after the first erasure
//
// It is durable under its name before the old one goes. A crash in between leaves both, and Open
// takes the newer and removes the older.

// ErrDamaged answers Erase where a part of the history is missing: the damaged file may hold what
// is to go, and stays until it is healed.
var ErrDamaged = errors.New("history: a corrupt cold file of the shard is not repaired yet")

// Erase removes what is purged from the next file of shard that has any of it. When it returns
// false and nil, there was none: no file of the shard has anything of that, whatever a crash does.
// It holds the shard against writers and merges; readers go on.
func (s *Store) Erase(shard uint32, purged *Purged) (more bool, err error) {
	sf := &s.shards[shard]
	sf.writing.Lock()
	defer sf.writing.Unlock()
	files, err := sf.list()
	if err != nil {
		return false, err
	}
	if len(sf.gaps) > 0 {
		return false, ErrDamaged
	}
	for _, h := range files {
		has, err := s.hasAny(h, purged)
		if err == nil && has {
			err = s.eraseFrom(sf, h, purged)
		}
		if err != nil {
			return false, fmt.Errorf("erasing from history file %s: %w", h.path, s.hurt(shard, err))
		}
		if has {
			return true, nil
		}
	}
	// What merges and erasures have replaced, too: a file that could not be removed then.
	if err := s.removeDamaged(shard, files); err != nil {
		return false, err
	}
	if err := s.opt.FS.SyncDir(s.opt.Dir); err != nil {
		return false, &syncError{err}
	}
	return false, nil
}

// hasAny reads the index for something that is purged, and the blocks that may have the text of
// purged messages.
func (s *Store) hasAny(h *file, purged *Purged) (bool, error) {
	last, seqs := "", []ring.Range(nil)
	var r rooms
	for sc := (scan{h: h}); ; {
		if err := sc.advance(); err != nil || sc.done {
			return false, err
		}
		e := &sc.it.e
		if e.id != last {
			if purged.context(e.id) {
				return true, nil
			}
			last, seqs = e.id, purged.messages(e.id)
		}
		if len(seqs) == 0 || !ring.Overlap(seqs, e.first, e.last()) {
			continue
		}
		if b, err := s.block(h, e, &r); err != nil || purged.touches(&b, seqs) {
			return err == nil, err
		}
	}
}

// eraseFrom puts a file without what is purged in the place of h.
func (s *Store) eraseFrom(sf *shardFiles, h *file, purged *Purged) error {
	name := erasedName(h.shard, h.from, h.to, h.rev+1)
	w, err := newFileWriter(s.opt.FS, s.opt.Dir, name, h.shard, h.from, h.to, s.enc)
	if err != nil {
		return err
	}
	w.foot.archived, w.foot.below = h.foot.archived, h.foot.below
	if err := s.copyWithout(w, h, purged); err != nil {
		w.abort()
		return err
	}
	if err := w.finish(); err != nil {
		return err
	}
	next, err := openFile(s.opt.FS, s.opt.Dir, name)
	if err != nil {
		return err
	}
	sf.mu.Lock()
	if sf.closed {
		sf.mu.Unlock()
		next.release()
		return ErrClosed // the next start finds it, and removes the old one
	}
	sf.files = slices.Clone(sf.files)
	sf.files[slices.Index(sf.files, h)] = next
	sf.mu.Unlock()
	s.stats.merged.Add(uint64(next.size))
	s.count(next, 1)
	s.count(h, -1)
	h.release()
	return s.opt.FS.Remove(filepath.Join(s.opt.Dir, h.name))
}

// copyWithout writes the blocks of h, but for what is purged.
func (s *Store) copyWithout(w *fileWriter, h *file, purged *Purged) error {
	in := inserter{w: w}
	it := s.iterate([]*file{h}, w.steps)
	last, skip, seqs := "", false, []ring.Range(nil)
	for first := true; ; first = false {
		b, stored, err := it.next()
		if err != nil {
			return err
		}
		if b == nil {
			return w.flushBlock()
		}
		if id := string(b.id); first || id != last {
			last, skip, seqs = id, purged.context(id), purged.messages(id)
		}
		if skip {
			continue
		}
		if len(seqs) > 0 && ring.Overlap(seqs, b.first, b.last()) {
			b = purged.erased(b, seqs)
		}
		if err := in.block(b, stored); err != nil {
			return err
		}
	}
}
