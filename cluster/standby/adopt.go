package standby

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// adoptAll reconciles every context of the archive with the store.
func (p *promotion) adoptAll() error {
	if err := p.adoptRootsFirst(); err != nil {
		return err
	}
	for batch := range slices.Chunk(p.dropped, archive.PurgeBatch) {
		if err := p.archive.Store.PurgeAll(p.ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}

// adoptRootsFirst adopts the gateway's forks after all other contexts. An adopted fork may leave the
// archive for a while, and the next attempt at an interrupted promotion needs its id for its root.
func (p *promotion) adoptRootsFirst() error {
	p.roots = newFamilies(p.journalFrom(), p.node.Now())
	forks := map[string]*archive.Listed{}
	err := p.archive.Store.List(p.ctx, "", func(c *archive.Listed) error {
		if p.roots.note(c) {
			forks[c.Name] = c
		}
		return nil
	})
	if ignoreEmpty(err) != nil {
		return err
	}
	err = p.eachListed(func(c *archive.Listed) error {
		if forks[c.Name] != nil {
			return nil
		}
		return p.adopt(c)
	})
	if err != nil {
		return err
	}
	return p.parallel(func(do func(func() error) error) error {
		for _, name := range slices.Sorted(maps.Keys(forks)) {
			adopt := func() error { return p.adopt(forks[name]) }
			if err := do(func() error { return retry(archive.ContextID(name), adopt) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// drop has adoptAll delete the rows of a purged context, in one batch with the others.
func (p *promotion) drop(id string, born uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropped = append(p.dropped, archive.ContextPurge(id, born+1))
}

// eachListed calls step for every context of which the archive has messages.
func (p *promotion) eachListed(step func(c *archive.Listed) error) error {
	return p.parallel(func(do func(func() error) error) error {
		listed := false
		err := p.archive.Store.List(p.ctx, "", func(c *archive.Listed) error {
			listed = true
			p.count(func(r *Report) { r.Checked++ })
			return do(func() error { return retry(archive.ContextID(c.Name), func() error { return step(c) }) })
		})
		if !listed {
			return ignoreEmpty(err)
		}
		return err
	})
}

// nameOf returns the name that the rows of a context of this store have in the archive.
func (p *promotion) nameOf(id string, own *cluster.Found) string {
	if p.archive.LegacyNames && own.Born < own.LiveSince {
		return id
	}
	return archive.Named(id, own.Born)
}

// fate says what a promotion does with the rows of one context of the archive.
type fate uint8

const (
	mergeRows  fate = iota // into the context with their id, which is created if need be
	dropRows               // they are of a purged context
	replaceOwn             // the context with their id was purged, and they are of its successor
	keepBoth               // as replaceOwn, but that purge is skipped
)

// fateOf compares the rows c with own, the context that has their id here. first is the time of the
// oldest row, unless they are own's.
func (p *promotion) fateOf(c *archive.Listed, own *cluster.Found) (_ fate, first int64, err error) {
	id, born := archive.Birth(c.Name)
	purges := p.purgesOf(id)
	halfPurged, err := purges.halfPurged(p.ctx, p.archive.Store, c)
	if halfPurged || err != nil {
		return dropRows, 0, err
	}
	if own.Exists && p.nameOf(id, own) == c.Name {
		return mergeRows, 0, nil
	}
	first, err = firstMs(p.ctx, p.archive.Store, c)
	// The journal knows best: a purge that was replayed here has the time of the replay.
	purgedHere := purges.lastPurge() == 0 && own.PurgedMs != 0 && born <= own.PurgedBorn && (born != 0 || own.PurgedMs >= first)
	successor := own.Exists && born > own.Born
	switch {
	case purges.purged(born, first) || purgedHere:
		return dropRows, first, err
	case successor && purges.skippedAfter(own.CreatedMs):
		return keepBoth, first, err
	case successor && own.Archived > 0:
		// The archive replaces rows only with those of a later context.
		return replaceOwn, first, err
	}
	return mergeRows, first, err
}

// adopt reconciles the rows of one context. Afterwards the store has all of them that were not
// purged, and the archive has none that the store would not write.
func (p *promotion) adopt(c *archive.Listed) error {
	id, born := archive.Birth(c.Name)
	own, err := lookup(p.node, id)
	if err != nil {
		return err
	}
	fate, first, err := p.fateOf(c, &own)
	switch {
	case err != nil:
		return err
	case fate == dropRows:
		p.drop(id, born)
		return nil
	case fate == replaceOwn:
		return cmp.Or(p.purge(&own, encodePurge(id)), errRaced)
	case !own.Exists:
		own, err = p.recreate(id, p.roots.createdMs(c, first, p.purgesOf(id)), metadataOf(c), c.Deleted)
		if err != nil {
			return err
		}
		p.count(func(r *Report) { r.Created++ })
		// createListed leaves out a row whose dates are before a purge, as after an undo by import.
		want := attributes{ttl: c.TTLSeconds, deleted: own.Deleted}
		if err := p.setAttributes(id, &own, &want); err != nil {
			return err
		}
	}
	return p.merge(c, id, &own, fate)
}

func (p *promotion) recreate(id string, createdMs int64, metadata []byte, deleted bool) (cluster.Found, error) {
	encode := state.EncodeRecreate
	if deleted {
		encode = state.EncodeRecreateDeleted
	}
	if err := p.submit(&cluster.Found{}, encode(nil, id, createdMs, metadata)); err != nil {
		return cluster.Found{}, err
	}
	return lookup(p.node, id)
}

// divergence returns the first seq from which the rows c cannot go into own, or 0.
func (p *promotion) divergence(c *archive.Listed, id string, own *cluster.Found, fate fate) (uint64, error) {
	switch {
	case fate == keepBoth:
		return 1, nil
	case p.nameOf(id, own) == c.Name:
		return p.firstDifference(c, id, own, own.Archived+1)
	}
	return p.firstDifference(c, id, own, 1)
}

// merge appends the archived messages that a context lacks.
func (p *promotion) merge(c *archive.Listed, id string, own *cluster.Found, fate fate) error {
	sameName := p.nameOf(id, own) == c.Name
	at, err := p.divergence(c, id, own, fate)
	if err != nil {
		return err
	} else if at != 0 {
		return p.setAside(c, id, own, at)
	}
	if err := p.extend(c, id, own, nil); err != nil {
		return err
	}
	if !sameName {
		// Births are log indexes, and those of the lost period mean nothing here. The archiver
		// stores the messages again, under the birth that the context has now.
		_, born := archive.Birth(c.Name)
		return p.archive.Store.PurgeAll(p.ctx, archive.ContextPurge(id, born+1))
	} else if c.Last > own.Archived {
		return p.submit(own, state.EncodeAckArchived(nil, []byte(id), c.Last, math.MaxUint64))
	}
	return nil
}

// extend appends the rows after own.Last to the context id. A soft-deleted context stays so.
// erased are messages to leave out, besides those in the journal.
func (p *promotion) extend(c *archive.Listed, id string, own *cluster.Found, erased []ring.Range) error {
	source, born := archive.Birth(c.Name)
	rows := copier{
		rows: p.archive.Store, name: c.Name, id: id, born: own.Born, deleted: own.Deleted,
		submit: func(cmd []byte) error { return p.submit(own, cmd) },
		purges: p.purgesOf(source).within(born), erased: erased,
	}
	if err := p.finishErasing(id, own, min(own.Last, c.Last)); err != nil {
		return err
	}
	err := rows.copy(p.ctx, own.Last+1, c.Last)
	if id == source {
		p.count(func(r *Report) { r.Adopted, r.Missing = r.Adopted+rows.copied-rows.missing, r.Missing+rows.missing })
	}
	return err
}

// finishErasing takes erased messages through a seq out of the live view. An interrupted attempt
// may have appended them and stopped before their purge.
func (p *promotion) finishErasing(id string, own *cluster.Found, through uint64) error {
	var erased []ring.Range
	err := p.eachOwn(id, own, own.Archived+1, through, func(m *ring.Stored) error {
		if state.IsErased(m.Seq, m.JSON) && !ring.Overlap(own.Erased, m.Seq, m.Seq) {
			erased = append(erased, ring.Range{From: m.Seq, To: m.Seq})
		}
		return nil
	})
	if err != nil || len(erased) == 0 {
		return err
	}
	return p.submit(own, encodePurgeMessages(id, own.Born, [16]byte{}, erased))
}

// firstDifference returns the first seq from from on at which the context and the archive have
// different messages, or 0. A message that is erased on either side counts as equal.
func (p *promotion) firstDifference(c *archive.Listed, id string, own *cluster.Found, from uint64) (at uint64, err error) {
	var page [][]byte
	rows := copier{rows: p.archive.Store, name: c.Name}
	to := min(own.Last, c.Last)
	err = p.eachOwn(id, own, from, to, func(m *ring.Stored) (err error) {
		if len(page) == 0 {
			if page, err = rows.read(p.ctx, m.Seq, to); err != nil {
				return err
			}
		}
		stored := page[0]
		page = page[1:]
		if bytes.Equal(stored, m.JSON) || sameErased(m.Seq, stored, m.JSON) || sameErased(m.Seq, m.JSON, stored) {
			return nil
		}
		at = m.Seq
		return errStop
	})
	if err == errStop {
		err = nil
	}
	return at, err
}

// sameErased reports whether erased is the erased form of message, or stands for a missing row.
func sameErased(seq uint64, erased, message []byte) bool {
	return bytes.Equal(erased, state.AppendErased(nil, seq, message)) || bytes.Equal(erased, state.AppendErased(nil, seq, []byte("{}")))
}

var errStop = errors.New("stop")

// eachOwn calls f for the messages from to to of a context, as far as the nodes have them.
func (p *promotion) eachOwn(id string, own *cluster.Found, from, to uint64, f func(m *ring.Stored) error) error {
	for from <= to {
		r, err := p.node.CallShard(&cluster.ShardCall{
			Op: cluster.OpReadRun, Shard: state.Of([]byte(id)), ID: id, Key: own.Key, From: from, To: to,
		})
		if errors.Is(err, shard.ErrChanged) {
			return errRaced
		} else if err != nil {
			return err
		}
		msgs, err := state.ParseRun(r.Data)
		if len(msgs) == 0 {
			return err
		}
		for i := range msgs {
			if err := f(&msgs[i]); err != nil {
				return err
			}
		}
		from = msgs[len(msgs)-1].Seq + 1
	}
	return nil
}
