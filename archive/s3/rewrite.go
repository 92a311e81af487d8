package s3

import (
	"context"
	"errors"
	"slices"
	"time"
)

// lastBirth is behind the id in the last name that a context can have (archive.Birth).
const lastBirth = "\x00\xff\xff\xff\xff\xff\xff\xff\xff"

// rewriting takes the extents of purged contexts out of the index of one partition.
type rewriting struct {
	*Store
	part *partition
	*purgeSet

	searched map[id]bool // segments
	found    map[id]bool // data objects with purged rows

	fresh map[id]ref // by the id of the segment that it replaces, through all tries
	both  []ref      // old and new segments
	notes []string
}

func newRewriting(s *Store, p *partition, x *purgeSet) *rewriting {
	return &rewriting{Store: s, part: p, purgeSet: x, searched: map[id]bool{}, found: map[id]bool{}, fresh: map[id]ref{}}
}

// search reads the newest manifest, and returns the data objects with purged rows that no earlier
// search has returned.
func (r *rewriting) search(ctx context.Context) (m *manifest, objects []id, err error) {
	collect := func(t table) {
		for _, e := range t {
			if !r.found[e.object] && r.touches(e) {
				r.found[e.object] = true
				objects = append(objects, e.object)
			}
		}
	}
	for range staleTries + 1 {
		m, err = r.load(ctx, r.part, true)
		if err != nil {
			return nil, nil, err
		}
		collect(m.inline)
		err = r.searchSegments(ctx, m, collect)
		if !errors.Is(err, errMissing) {
			return m, objects, err
		}
	}
	return nil, nil, r.incomplete(r.part)
}

// searchSegments passes the new segments of m to collect. errMissing: m is not the newest.
func (r *rewriting) searchSegments(ctx context.Context, m *manifest, collect func(table)) error {
	for _, segment := range slices.Concat(m.levels...) {
		if r.searched[segment.id] || !r.mayTouch(segment) {
			continue
		}
		t, err := r.segment(ctx, r.part, segment.id)
		if err != nil {
			return err
		}
		collect(t)
		r.searched[segment.id] = true
		if !slices.ContainsFunc(t, r.deletes) {
			r.fresh[segment.id] = segment
		}
	}
	return nil
}

// finish replaces the manifest. The objects of all searches so far must have been scrubbed.
func (r *rewriting) finish(ctx context.Context) error {
	for {
		begun := time.Now()
		m, late, err := r.search(ctx)
		if err != nil {
			return err
		}
		if len(late) > 0 {
			if err := r.scrubAll(ctx, late, r.purgeSet); err != nil {
				return err
			}
			continue // the manifest may be old by now
		}
		done, err := r.commit(ctx, m)
		if done || err != nil {
			return err
		}
		if err := pause(ctx, time.Since(begun)); err != nil {
			return r.client.failed("purging", r.part.dir+"manifest", ctx, err)
		}
	}
}

// commit replaces m. done is false if somebody else has replaced it.
func (r *rewriting) commit(ctx context.Context, m *manifest) (done bool, err error) {
	next := &manifest{version: versionPurges, generation: m.generation + 1, purged: m.generation + 1, commit: newID(), levels: make([][]ref, len(m.levels))}
	next.inline = r.without(m.inline)
	for i, level := range m.levels {
		for _, old := range level {
			if r.mayTouch(old) {
				if old, err = r.replace(ctx, old); err != nil {
					return false, ignore(err, errMissing) // m is not the newest
				}
			}
			if old.extents > 0 {
				next.levels[i] = append(next.levels[i], old)
			}
		}
	}
	next.etag, err = r.client.replace(ctx, r.part.dir+"manifest", r.codec.encodeManifest(next), m.etag)
	if errors.Is(err, errLostRace) {
		now, err := r.load(ctx, r.part, true)
		if err != nil || now.commit != next.commit {
			return false, err
		}
		next = now // the write was resent after a lost response, and only the read has its ETag
	} else if err != nil {
		return false, err
	}
	r.part.publish(next)
	if err := r.discard(ctx, r.part, r.both, r.part.manifest.Load()); err != nil {
		return false, err
	}
	r.settled(ctx, r.notes)
	return true, nil
}

// replace returns a segment like old without the purged contexts: old itself, if it has none of them.
func (r *rewriting) replace(ctx context.Context, old ref) (ref, error) {
	if next, ok := r.fresh[old.id]; ok {
		return next, nil
	}
	seg, err := r.segment(ctx, r.part, old.id)
	if err != nil {
		delete(r.searched, old.id) // so that the next search reports it, if it is gone for good
		return old, err
	}
	rest := r.without(seg)
	if len(rest) == len(seg) {
		return old, nil
	}
	next := ref{id: newID(), extents: len(rest)}
	if len(rest) > 0 {
		next.first, next.last = rest[0].context, rest[len(rest)-1].context
	}
	note, err := r.note(ctx, r.part.segmentKey(old.id))
	if err != nil {
		return old, err
	}
	r.notes = append(r.notes, note)
	if len(rest) > 0 {
		if note, err = r.putSegment(ctx, r.part, next.id, rest); err != nil {
			return old, err
		}
		r.notes = append(r.notes, note)
	}
	r.fresh[old.id] = next
	r.both = append(r.both, old, next)
	return next, nil
}
