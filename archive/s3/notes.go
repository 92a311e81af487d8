package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/internal/sleep"
)

// Notes. An object is noted before it is written, and the note is removed when the index has all
// that is in the object. So what a crash, a lost race or a lost answer leaves behind is found by
// purges, without a look at every object:
//
//	uploads/<random id>    keys, each in a line
const notesDir = "uploads/"

// note writes a note of keys and returns its name.
func (s *Store) note(ctx context.Context, keys ...string) (name string, err error) {
	name = notesDir + newID().String()
	_, err = s.client.put(ctx, name, []byte(strings.Join(keys, "\n")+"\n"), "")
	return name, err
}

// leftover is an object that may hold what no index names. Until deadline it may be on its way.
type leftover struct {
	key, note string
	deadline  time.Time
}

// leftovers returns what the notes tell.
func (s *Store) leftovers(ctx context.Context) (list []leftover, err error) {
	var names []string
	if err := s.client.list(ctx, notesDir, "", func(keys []string) error {
		names = append(names, keys...)
		return nil
	}); err != nil {
		return nil, err
	}
	texts := make([]string, len(names))
	err = each(ctx, len(names), func(i int) error {
		if text, ok := s.cache.Get(names[i]); ok { // a note never changes
			texts[i] = text.(string)
			return nil
		}
		b, _, err := s.client.get(ctx, names[i], 0, 0, "")
		if texts[i] = string(b); err == nil {
			s.remember(names[i], texts[i], len(b))
		}
		return ignore(err, errMissing) // removed since
	})
	deadline := time.Now().Add(s.cfg.Timeout)
	for i, text := range texts {
		for key := range strings.Lines(text) {
			list = append(list, leftover{key: strings.TrimSuffix(key, "\n"), note: names[i], deadline: deadline})
		}
	}
	return list, err
}

// notePause is how often it is looked whether a noted object has come.
const notePause = 50 * time.Millisecond

// arrived waits until a noted object is there, or its note is gone. A writer gives up after
// Config.Timeout. From then on the object can only come late, out of some buffer: so that it does
// not come, an empty one takes its place. gone: there is nothing to look at.
func (s *Store) arrived(ctx context.Context, l leftover) (gone bool, err error) {
	for {
		exists, err := s.client.exists(ctx, l.key)
		if exists || err != nil {
			return false, err
		}
		if noted, err := s.client.exists(ctx, l.note); !noted || err != nil {
			return err == nil, err
		}
		if time.Now().After(l.deadline) {
			break
		}
		if sleep.For(ctx, notePause) != nil {
			return false, ctx.Err()
		}
	}
	empty := appendSkippable(nil, frameEmpty, frameHead)
	if strings.HasSuffix(l.key, segmentSuffix) {
		empty = s.codec.encodeSegment(nil)
	}
	_, err = s.client.put(ctx, l.key, empty, "*")
	return err == nil, ignore(err, errLostRace)
}

// putNew writes an object that nobody else writes with other contents. errLostRace: somebody has,
// since this one took so long (arrived), or since rows have been purged from it.
func (s *Store) putNew(ctx context.Context, key string, b []byte) error {
	for {
		_, err := s.client.put(ctx, key, b, "*")
		if !errors.Is(err, errLostRace) {
			return err
		}
		there, _, err := s.client.get(ctx, key, 0, 0, "")
		if errors.Is(err, errMissing) {
			continue
		}
		if err == nil && !bytes.Equal(there, b) {
			return errLostRace
		}
		return err
	}
}

// putSegment notes and writes a new segment.
func (s *Store) putSegment(ctx context.Context, p *partition, x id, t table) (note string, err error) {
	if note, err = s.note(ctx, p.segmentKey(x)); err != nil {
		return "", err
	}
	err = s.putNew(ctx, p.segmentKey(x), s.codec.encodeSegment(t))
	if errors.Is(err, errLostRace) {
		err = fmt.Errorf("%w: s3: writing %s took too long", archive.ErrUnavailable, s.name(p.segmentKey(x)))
	}
	return note, err
}

// upload writes a data object, and returns the notes that it took beyond the first. The key is the
// hash of the contents, so an earlier try may have written it. Where rows have been purged from
// that, the object gets another key.
func (s *Store) upload(ctx context.Context, o *object) (notes []string, err error) {
	for {
		if err := s.putNew(ctx, o.id.dataKey(), o.data); !errors.Is(err, errLostRace) {
			return notes, err
		}
		salt := newID()
		o.data = appendSkippable(o.data, frameEmpty, frameHead+len(salt), salt[:]...)
		o.name()
		note, err := s.note(ctx, o.id.dataKey())
		if err != nil {
			return notes, err
		}
		notes = append(notes, note)
	}
}

// uploadAll notes and writes data objects.
func (s *Store) uploadAll(ctx context.Context, objects []object) (notes []string, err error) {
	if len(objects) == 0 {
		return nil, nil
	}
	keys := make([]string, len(objects))
	for i := range objects {
		keys[i] = objects[i].id.dataKey()
	}
	note, err := s.note(ctx, keys...)
	if err != nil {
		return nil, err
	}
	more := make([][]string, len(objects))
	err = each(ctx, len(objects), func(i int) (err error) {
		more[i], err = s.upload(ctx, &objects[i])
		return err
	})
	return append(slices.Concat(more...), note), err
}

// settled removes notes: the index has all that they name. What stays costs purges a request.
func (s *Store) settled(ctx context.Context, notes []string) {
	_ = each(ctx, len(notes), func(i int) error { return s.client.remove(ctx, notes[i]) })
}
