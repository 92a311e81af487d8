package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"

	"github.com/fastpaca/context-store/archive"
)

// A batch of purges goes in this order, so that a node that resumes it after a crash finds the remaining work:
//
//  1. The rows leave the data objects: those that the index names, and those with a note.
//  2. The rows leave the index. The manifest is replaced in any case: a late answer to an older
//     version, with rows of the context, cannot replace it any more.
//  3. Segments go that named the context, with a note from before 2 on.

var _ archive.Purger = (*Store)(nil)

// PurgeAll implements archive.Purger. Unless another node writes at the same time, it rewrites each
// data object, segment and manifest at most once.
func (s *Store) PurgeAll(ctx context.Context, purges ...archive.Purge) error {
	if len(purges) == 0 {
		return nil
	}
	x := newPurgeSet(purges...)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	if err := s.Prepare(ctx); err != nil {
		return err
	}
	left, err := s.leftovers(ctx)
	if err != nil {
		return err
	}
	if err := eachOf(ctx, wholeObjects, len(left), func(i int) error { return s.purgeLeftover(ctx, left[i], x) }); err != nil {
		return err
	}
	for i := range s.parts {
		if len(x.ids[i]) == 0 {
			continue
		}
		if err := s.foldFirst(ctx, &s.parts[i]); err != nil {
			return err
		}
	}
	if err := s.purgeIndexed(ctx, x); err != nil || len(x.before) == 0 {
		return err
	}
	return each(ctx, len(left), func(i int) error { return s.purgeSegment(ctx, left[i], x) })
}

func hashContext(quoted []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(quoted) // never fails
	return h.Sum64()
}

// contextsIn names a data object in the cache, where the hashes of its contexts are. It gets no
// new ones, unless the bucket is restored.
type contextsIn id

// isUntouched reports whether a data object is known to have none of the contexts of x.
func (s *Store) isUntouched(object id, x *purgeSet) bool {
	known, ok := s.cache.Get(contextsIn(object))
	return ok && !slices.ContainsFunc(known.([]uint64), func(hash uint64) bool { return x.hashes[hash] })
}

// scrub takes x out of a data object.
func (s *Store) scrub(ctx context.Context, object id, x *purgeSet) error {
	for {
		b, etag, err := s.client.get(ctx, object.dataKey(), 0, 0, "")
		if err != nil {
			return err
		}
		var found []uint64
		out, changed, err := s.codec.redact(b, func(dst, line []byte) []byte {
			id, _, _ := lineContext(line)
			if h := hashContext(id); len(found) == 0 || found[len(found)-1] != h {
				found = append(found, h)
			}
			return x.edit(dst, line)
		})
		if err != nil {
			return fmt.Errorf("%w: s3: %s: %w", archive.ErrDamaged, s.name(object.dataKey()), err)
		}
		slices.Sort(found)
		found = slices.Compact(found)
		s.remember(contextsIn(object), found, 8*len(found))
		if !changed {
			return nil
		}
		if _, err = s.client.replace(ctx, object.dataKey(), out, etag); !errors.Is(err, errLostRace) {
			return err
		}
	}
}

// purgeLeftover takes x out of a data object with a note.
func (s *Store) purgeLeftover(ctx context.Context, l leftover, x *purgeSet) error {
	object, ok := parseDataKey(l.key)
	if !ok || s.isUntouched(object, x) {
		return nil
	}
	err := s.scrub(ctx, object, x)
	if !errors.Is(err, errMissing) {
		return err
	}
	if gone, err := s.arrived(ctx, l); gone || err != nil {
		return err
	}
	return ignore(s.scrub(ctx, object, x), errMissing)
}

// purgeSegment takes the extents of x out of a segment with a note. Nobody has read it who does not
// read it again: it was in use before x left the index, or is about to be.
func (s *Store) purgeSegment(ctx context.Context, l leftover, x *purgeSet) error {
	name, ok := s.segmentOf(l.key, x)
	if !ok {
		return nil
	}
	for {
		b, etag, err := s.client.get(ctx, l.key, 0, 0, "")
		if errors.Is(err, errMissing) {
			if gone, err := s.arrived(ctx, l); gone || err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}
		seg, err := s.codec.decodeSegment(b)
		if err != nil {
			return fmt.Errorf("%w: s3: %s: %w", archive.ErrDamaged, s.name(l.key), err)
		}
		rest := x.without(seg)
		if len(rest) == len(seg) {
			return nil
		}
		s.cache.Remove(name)
		if _, err = s.client.replace(ctx, l.key, s.codec.encodeSegment(rest), etag); !errors.Is(err, errLostRace) {
			return err
		}
	}
}

// segmentOf returns the id in the key of a segment, if x has contexts in its partition.
func (s *Store) segmentOf(key string, x *purgeSet) (id, bool) {
	for i := range s.parts {
		if name, ok := s.parts[i].parseSegmentKey(key); ok {
			return name, len(x.ids[i]) > 0
		}
	}
	return id{}, false
}

// purgeIndexed takes x out of the objects that the index names, and then out of the index.
func (s *Store) purgeIndexed(ctx context.Context, x *purgeSet) error {
	var parts []*rewriting
	for i := range s.parts {
		if len(x.ids[i]) > 0 {
			parts = append(parts, newRewriting(s, &s.parts[i], x))
		}
	}
	// An object has rows of all partitions, so they are searched before any object is rewritten.
	found := make([][]id, len(parts))
	err := each(ctx, len(parts), func(i int) (err error) {
		_, found[i], err = parts[i].search(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if err := s.scrubAll(ctx, slices.Concat(found...), x); err != nil {
		return err
	}
	return each(ctx, len(parts), func(i int) error { return parts[i].finish(ctx) })
}

// scrubAll takes x out of data objects, which may be listed more than once.
func (s *Store) scrubAll(ctx context.Context, objects []id, x *purgeSet) error {
	slices.SortFunc(objects, func(a, b id) int { return bytes.Compare(a[:], b[:]) })
	objects = slices.Compact(objects)
	// All nodes work on the same objects after a purge by age. In step, they would race for each.
	rand.Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
	return eachOf(ctx, wholeObjects, len(objects), func(i int) error {
		return ignore(s.scrub(ctx, objects[i], x), errMissing)
	})
}

// foldFirst merges the index if that is overdue. A merge loses against any purge that comes
// meanwhile, so where there are many of them, purges have to make room for it.
func (s *Store) foldFirst(ctx context.Context, p *partition) error {
	if m := p.manifest.Load(); m == nil || len(m.inline) <= 2*inlineMax {
		return nil
	}
	select {
	case <-s.putting:
		defer func() { s.putting <- struct{}{} }()
		return s.fold(ctx, p)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// staleError says that the index has rows of purged contexts where others are to be stored: the
// bucket was set back to a state from before the purge.
type staleError struct {
	id     string
	before uint64
}

func (e *staleError) Error() string { return "there are rows of purged contexts" }

// alone returns an error if the index has rows of another context with the id of row's.
func (s *Store) alone(ctx context.Context, p *partition, m *manifest, row *archive.Row) error {
	id, born := archive.Birth(row.Context)
	if born == 0 {
		return nil
	}
	all, err := s.lookupAll(ctx, p, m, id, id+lastBirth)
	for i := range all {
		switch _, other := archive.Birth(all[i].context); {
		case other > born:
			return &archive.ConflictError{Context: row.Context, Seq: row.Seq}
		case other < born:
			return &staleError{id: id, before: born}
		}
	}
	return err
}
