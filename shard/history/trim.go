package history

import (
	"cmp"
	"slices"
)

// Trimming. Messages that an archive has stay here for a while, since an archive can lose its
// newest ones. A file goes when all of its messages have been archived for that long; an empty file
// then covers its generations.
//
// Two times in the footer, in Unix seconds and 0 where unknown, say since when messages are
// archived: those of the file itself (footer.archived), and those of all lower generations
// (footer.below). A spill mostly writes messages that are archived already. For other files, such
// as those of a time when the archive was away, Trim adds an empty file with the second time once
// they are archived.

// Trimming is what Trim goes by.
type Trimming struct {
	Now, Keep uint32                       // Unix time and duration, in seconds
	Archived  func(id string) (seq uint64) // every message of the context up to seq is archived
}

// Trim removes the files of shard whose time is over. It holds the shard against writers and
// merges.
func (s *Store) Trim(shard uint32, t Trimming) error {
	sf := &s.shards[shard]
	sf.writing.Lock()
	defer sf.writing.Unlock()
	files, err := sf.list()
	if err != nil || len(files) == 0 || len(sf.gaps) > 0 {
		return err
	}
	now, err := t.unknown(files)
	if err != nil {
		return s.hurt(shard, err)
	}
	// A file is replaced together with a neighbour, since the new one needs a name of its own.
	if now > 0 || t.over(files)[len(files)-1] && files[len(files)-1].foot.messages > 0 {
		next := files[len(files)-1].to + 1
		none, err := s.empty(shard, generations{next, next}, now)
		if err == nil {
			err = s.replace(shard, len(files), len(files), none)
		}
		if err != nil {
			return err
		}
		if files, err = sf.list(); err != nil {
			return err
		}
	}
	over := t.over(files)
	for j := len(files); j > 0; j-- { // from the end, so that those before keep their places
		i := j
		for i > 0 && over[i-1] {
			i--
		}
		if j-i > 1 {
			_, below := archivedTimes(files[i:j])
			none, err := s.empty(shard, generations{files[i].from, files[j-1].to}, below)
			if err == nil {
				err = s.replace(shard, i, j, none)
			}
			if err != nil {
				return err
			}
		}
		j = max(i, 1)
	}
	return nil
}

// over says which files can go: those without messages, and those whose time is over.
func (t *Trimming) over(files []*file) []bool {
	out := make([]bool, len(files))
	for i, since := range archivedSince(files) {
		out[i] = files[i].foot.messages == 0 || since > 0 && uint64(since)+uint64(t.Keep) <= uint64(t.Now)
	}
	return out
}

// unknown returns the time if there are files of which it was not known that they are archived, and
// now all of them are; else 0.
func (t *Trimming) unknown(files []*file) (now uint32, err error) {
	for i, since := range archivedSince(files) {
		if since > 0 || files[i].foot.messages == 0 {
			continue
		}
		if all, err := files[i].archivedBy(t.Archived); err != nil || !all {
			return 0, err
		}
		now = t.Now
	}
	return now, nil
}

// empty writes a file of generations without messages. below: since when all before them are
// archived.
func (s *Store) empty(shard uint32, at generations, below uint32) (*file, error) {
	w, err := newFileWriter(s.opt.FS, s.opt.Dir, fileName(shard, at.from, at.to), shard, at.from, at.to, s.enc)
	if err != nil {
		return nil, err
	}
	w.foot.below = below
	if err := w.finish(); err != nil {
		return nil, err
	}
	return openFile(s.opt.FS, s.opt.Dir, w.name)
}

// archivedBy says whether all messages of the file are archived.
func (h *file) archivedBy(archived func(id string) uint64) (bool, error) {
	id, last := "", uint64(0)
	for sc := (scan{h: h}); ; {
		if err := sc.advance(); err != nil || sc.done {
			return err == nil, err
		}
		e := &sc.it.e
		if e.id != id {
			id, last = e.id, archived(e.id)
		}
		if e.last() > last {
			return false, nil
		}
	}
}

// archivedSince returns since when the messages of each file are archived, 0 where that is unknown.
func archivedSince(files []*file) []uint32 {
	out := make([]uint32, len(files))
	below := uint32(0)
	for i := len(files) - 1; i >= 0; i-- {
		f := &files[i].foot
		out[i] = cmp.Or(f.archived, below)
		below = earliest(below, f.below)
	}
	return out
}

// earliest returns the smaller time of those that are known.
func earliest(a, b uint32) uint32 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// archivedTimes are the times of a file in place of parts.
func archivedTimes(parts []*file) (archived, below uint32) {
	known := true
	for i, since := range archivedSince(parts) {
		below = earliest(below, parts[i].foot.below)
		if parts[i].foot.messages > 0 {
			known = known && since > 0
			archived = max(archived, since)
		}
	}
	if !known {
		archived = 0
	}
	return archived, below
}

// Next returns the first message of a context from seq on that is here, as far as files can be
// read; 0: none. Any goroutine.
func (s *Store) Next(shard uint32, id string, seq uint64) (next uint64) {
	sf := &s.shards[shard]
	sf.mu.RLock()
	defer sf.mu.RUnlock()
	for _, h := range sf.files {
		at, err := h.next(id, seq)
		_ = s.hurt(shard, err) // it is healed if it can be
		if at > 0 && (next == 0 || at < next) {
			next = at
		}
	}
	return next
}

// next is Next for one file.
func (h *file) next(id string, seq uint64) (uint64, error) {
	page, found := slices.BinarySearchFunc(h.top, key{id, seq}, pageRef.compare)
	if !found {
		page = max(page-1, 0)
	}
	for sc := (scan{h: h, page: page}); ; {
		if err := sc.advance(); err != nil || sc.done || sc.it.e.id > id {
			return 0, err
		}
		if e := &sc.it.e; e.id == id && e.last() >= seq {
			return max(e.first, seq), nil
		}
	}
}
