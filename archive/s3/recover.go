package s3

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/archive"
)

var _ archive.Recoverable = (*Store)(nil)

// notebookDir holds one object for each note of archive.Notebook.
const notebookDir = "notes/"

// Owner implements archive.Recoverable.
func (s *Store) Owner(ctx context.Context) (string, error) {
	ctx, done := s.call(ctx)
	defer done()
	f, err := s.format(ctx, nil)
	return f.Cluster, ignore(err, errMissing)
}

// Note implements archive.Notebook.
func (s *Store) Note(ctx context.Context, key string) ([]byte, error) {
	ctx, done := s.call(ctx)
	defer done()
	value, _, err := s.client.get(ctx, notebookDir+key, 0, 0, "")
	return value, ignore(err, errMissing)
}

// SetNote implements archive.Notebook.
func (s *Store) SetNote(ctx context.Context, key string, value []byte) error {
	ctx, done := s.call(ctx)
	defer done()
	_, err := s.client.put(ctx, notebookDir+key, value, "")
	return err
}

// SwapNote implements archive.Notebook.
func (s *Store) SwapNote(ctx context.Context, key string, old, value []byte) (bool, error) {
	ctx, done := s.call(ctx)
	defer done()
	now, etag, err := s.client.get(ctx, notebookDir+key, 0, 0, "")
	if errors.Is(err, errMissing) {
		etag, err = "*", nil
	}
	if err != nil || !bytes.Equal(now, old) {
		return false, err
	}
	_, err = s.client.replace(ctx, notebookDir+key, value, etag)
	return err == nil, ignore(ignore(err, errLostRace), errMissing)
}

var errListed = errors.New("the end of the range")

// noteKeys calls f with pages of the keys from <= key < to. Both are in one directory.
func (s *Store) noteKeys(ctx context.Context, from, to string, f func(keys []string) error) error {
	// A listing starts after a key, and all keys from "from" on come after its prefix.
	dir, after := from[:strings.LastIndexByte(from, '/')+1], from[:max(len(from)-1, 0)]
	err := s.client.list(ctx, notebookDir+dir, notebookDir+after, func(page []string) error {
		var keys []string
		for _, key := range page {
			if key = strings.TrimPrefix(key, notebookDir); key >= from && key < to {
				keys = append(keys, key)
			}
		}
		if err := f(keys); err != nil || page[len(page)-1] < notebookDir+to {
			return err
		}
		return errListed
	})
	return ignore(err, errListed)
}

// Notes implements archive.Notebook.
func (s *Store) Notes(ctx context.Context, from, to string, f func(key string, value []byte) error) error {
	return s.noteKeys(ctx, from, to, func(keys []string) error {
		values := make([][]byte, len(keys))
		err := each(ctx, len(keys), func(i int) (err error) {
			values[i], err = s.Note(ctx, keys[i])
			return err
		})
		for i := 0; i < len(keys) && err == nil; i++ {
			if values[i] != nil {
				err = f(keys[i], values[i])
			}
		}
		return err
	})
}

// DropNotes implements archive.Notebook.
func (s *Store) DropNotes(ctx context.Context, from, to string) error {
	return s.noteKeys(ctx, from, to, func(keys []string) error {
		return each(ctx, len(keys), func(i int) error { return s.client.remove(ctx, notebookDir+keys[i]) })
	})
}

// List implements archive.Recoverable. It holds the names of one partition at a time.
func (s *Store) List(ctx context.Context, after string, f func(c *archive.Listed) error) error {
	first := 0
	if after != "" {
		first = partitionOf(after)
	}
	for i := first; i < len(s.parts); i++ {
		newest, err := s.newestRows(ctx, &s.parts[i])
		for try := 0; errors.Is(err, errMissing); try++ { // the index was folded meanwhile
			if try == staleTries {
				return s.incomplete(&s.parts[i])
			}
			newest, err = s.newestRows(ctx, &s.parts[i])
		}
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(newest)) {
			if i == first && name <= after {
				continue
			}
			if err := f(&archive.Listed{Name: name, Last: newest[name]}); err != nil {
				return err
			}
		}
	}
	return nil
}

// newestRows returns the newest seq of each context in a partition.
func (s *Store) newestRows(ctx context.Context, p *partition) (map[string]uint64, error) {
	m, err := s.load(ctx, p, true)
	if err != nil {
		return nil, err
	}
	newest := map[string]uint64{}
	note := func(t table) {
		for i := range t {
			newest[t[i].context] = max(newest[t[i].context], t[i].to)
		}
	}
	note(m.inline)
	for x := range m.segments() {
		t, err := s.segment(ctx, p, x)
		if err != nil {
			return nil, err
		}
		note(t)
	}
	return newest, nil
}
