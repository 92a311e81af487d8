package standby

import (
	"context"
	"fmt"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
)

// copyPage is what one append takes from the archive. It fits the smallest limit on commands.
var copyPage = archive.Page{Rows: 1000, Bytes: 256 << 10}

// copier appends archived rows to a context, byte for byte.
type copier struct {
	rows    archive.Store
	name    string       // of the rows in the archive
	purges  journal      // of messages, whose text the archive may still have
	erased  []ring.Range // other messages to leave out
	id      string       // of the context
	born    uint64
	deleted bool // the context is soft-deleted
	submit  func(cmd []byte) error
	intake  window.Intake

	copied, missing uint64
}

// firstMs returns the time of the oldest archived message of a context, or 0.
func firstMs(ctx context.Context, rows archive.Store, c *archive.Listed) (ms int64, err error) {
	err = rows.Read(ctx, c.Name, 1, c.Last, archive.Page{Rows: 1, Bytes: 1}, func(r *archive.Row) error {
		ms = r.InsertedMs
		return nil
	})
	return ms, err
}

// copy appends the rows from to to. A row that the archive lacks becomes an erased message, so that
// the later ones keep their seqs.
func (c *copier) copy(ctx context.Context, from, to uint64) error {
	omit := c.erased
	for _, r := range c.purges {
		omit = ring.Union(omit, r.Seqs)
	}
	for from <= to {
		page, err := c.read(ctx, from, to)
		if err != nil {
			return err
		}
		header := state.AppendHeader{ID: []byte(c.id), HasFirstSeq: true, FirstSeq: from, Count: len(page)}
		cmd := state.BeginAppend(nil, header)
		if c.deleted {
			cmd = state.EvenIfDeleted(cmd)
		}
		var erased []ring.Range
		for _, json := range page {
			if ring.Overlap(omit, from, from) {
				json = state.AppendErased(nil, from, json)
			}
			msg, ok := state.ParseStored(json, from)
			if !ok {
				return fmt.Errorf("%w: row %d is not a message of this store", archive.ErrDamaged, from)
			}
			if state.IsErased(from, json) {
				erased = append(erased, ring.Range{From: from, To: from})
			}
			c.intake.Complete(&msg, json)
			cmd = state.AppendMessage(cmd, &msg)
			state.StampTime(cmd, msg.InsertedMs) // a running shard stamps it again
			from++
		}
		if err := c.submit(cmd); err != nil {
			return err
		}
		c.copied += uint64(len(page))
		if err := c.purge(ring.Union(erased, nil)); err != nil {
			return err
		}
	}
	return nil
}

// purge takes erased messages out of the live view, each under the key of its original purge.
func (c *copier) purge(erased []ring.Range) error {
	for _, r := range c.purges {
		others := ring.Without(erased, r.Seqs)
		seqs := ring.Without(erased, others)
		if len(seqs) == 0 || r.Key == "" {
			continue
		}
		if err := c.submit(encodePurgeMessages(c.id, c.born, r.MessageKey(), seqs)); err != nil {
			return err
		}
		erased = others
	}
	if len(erased) == 0 {
		return nil
	}
	return c.submit(encodePurgeMessages(c.id, c.born, [16]byte{}, erased))
}

// read returns at least one message, from the seq from on and without a gap.
func (c *copier) read(ctx context.Context, from, to uint64) (page [][]byte, err error) {
	gapEnd := to
	err = c.rows.Read(ctx, c.name, from, to, copyPage, func(r *archive.Row) error {
		if r.Seq == from+uint64(len(page)) {
			page = append(page, append([]byte(nil), r.Message...))
		} else {
			gapEnd = min(gapEnd, r.Seq-1)
		}
		return nil
	})
	if err != nil || len(page) > 0 {
		return page, err
	}
	for seq := from; seq <= gapEnd && len(page) < copyPage.Rows; seq++ {
		page = append(page, state.AppendErased(nil, seq, []byte("{}")))
	}
	c.missing += uint64(len(page))
	return page, nil
}
