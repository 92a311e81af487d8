package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/shard/state"
)

const (
	// exportPage is how many contexts stand between two cursors, at most: what a resumed export
	// looks at again.
	exportPage = 100
	// measurePage is how many contexts are counted at a time.
	measurePage = 1000
	// messagePage and pageBytes bound the messages that are requested at a time. The node's own
	// limit of bytes is so high that a few pages would take all its room for responses.
	messagePage, pageBytes = 1000, 2 << 20
	// exportAhead is how many contexts are read at the same time, each a page of messages ahead of
	// the file.
	exportAhead = 6
)

// piece is what the walk hands to the file, in order: a context, a cursor, or a shard that is down.
type piece struct {
	id    string
	open  *contextEntry // set if the file has the context's line, and its messages up to after
	after uint64
	parts chan part // closed at the end

	cursor string
	down   *uint32
}

// part is one step of reading a context: its description, a page of messages, or the outcome.
type part struct {
	context  *contextEntry
	messages []json.RawMessage
	complete bool
	err      error
}

var (
	errInterrupted = errors.New("interrupted")
	errVanished    = errors.New("the context was purged")
)

// walk reads contexts ahead, several at a time, and writes them in order.
func (x *exporter) walk(parent context.Context) error {
	if x.from.size == 0 {
		if err := x.writeLine(appendHeaderLine(x.buf[:0], x.selection())); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(parent)
	var group sync.WaitGroup
	if x.bar.shown && x.only == nil && x.metadata == nil {
		group.Go(func() { x.measure(ctx) })
	}
	pieces := make(chan *piece, exportAhead)
	var listed error
	group.Go(func() {
		defer close(pieces)
		listed = x.list(ctx, func(p *piece) bool {
			if p.id != "" {
				p.parts = make(chan part, 1)
				group.Go(func() { x.read(ctx, p) })
			}
			select {
			case pieces <- p:
				return true
			case <-ctx.Done():
				return false
			}
		})
	})
	err := x.write(pieces)
	cancel()
	group.Wait()
	switch {
	case parent.Err() != nil:
		return context.Cause(parent)
	case err != nil:
		return err
	case listed != nil:
		return listed
	}
	return x.writeLine(appendEndLine(x.buf[:0], x.bar.contexts.Load(), x.bar.messages.Load(), x.missingShards()...))
}

// list finds what is to be written, from where the file ends on. give returns false when the walk
// is over.
func (x *exporter) list(ctx context.Context, give func(*piece) bool) error {
	from := &x.from
	// An open context ends where it was to end: what came since is for the next export.
	if from.open != nil && !give(&piece{id: from.open.ID, open: from.open, after: from.openSeq}) {
		return nil
	}
	if x.only != nil {
		return x.listNamed(ctx, give)
	}
	if x.metadata != nil {
		return x.listMatching(ctx, give)
	}
	return x.listShards(ctx, give)
}

// listShards is list by a walk through the shards.
func (x *exporter) listShards(ctx context.Context, give func(*piece) bool) error {
	from := &x.from
	for cursor := from.cursor; ; {
		contexts, next, err := x.api.list(ctx, nil, cursor, exportPage)
		if x.skips(err) {
			shard := httpd.ShardOfCursor(cursor)
			next = httpd.CursorAfterShard(shard)
			if !give(&piece{down: &shard}) {
				return nil
			}
		} else if err != nil {
			return err
		}
		for _, c := range contexts {
			if x.selection().matches(c) && from.seen.add(c.ID) && !give(&piece{id: c.ID}) {
				return nil
			}
		}
		if cursor = next; next == "" || !give(&piece{cursor: cursor}) {
			return nil
		}
		if n := len(contexts); n > 0 {
			from.seen.forgetBefore(contexts[n-1].ID)
		}
	}
}

// listNamed is list for the contexts of --context. In a new export, all of them must exist.
func (x *exporter) listNamed(ctx context.Context, give func(*piece) bool) error {
	for _, id := range x.only {
		c, err := x.api.context(ctx, id)
		if x.skips(err) {
			continue // write names it
		}
		if err == nil {
			x.bar.total.Add(1 + int64(c.LastSeq))
		} else if !isStatus(err, http.StatusNotFound) || x.from.contexts == 0 && x.from.open == nil {
			return fmt.Errorf("context %q: %w", id, err)
		}
	}
	for _, id := range x.only {
		if x.from.seen.add(id) && !give(&piece{id: id}) {
			break
		}
	}
	return nil
}

// measure counts what there is to do, for the bar. Where that fails there is no bar, and the walk
// says why.
func (x *exporter) measure(ctx context.Context) {
	total := int64(0)
	for cursor := ""; ; {
		contexts, next, err := x.api.list(ctx, nil, cursor, measurePage)
		if err != nil {
			return
		}
		for _, c := range contexts {
			total += 1 + int64(c.LastSeq)
		}
		if cursor = next; next == "" {
			x.bar.total.Store(total)
			return
		}
	}
}

// read sends the parts of a context to p.parts.
func (x *exporter) read(ctx context.Context, p *piece) {
	defer close(p.parts)
	send := func(v part) {
		select {
		case p.parts <- v:
		case <-ctx.Done(): // the next request fails, too
		}
	}
	c, err := p.open, error(nil)
	if c == nil {
		if c, err = x.api.fullContext(ctx, p.id); err != nil {
			send(part{err: vanishedOr(err)})
			return
		}
		// The id may have been purged and reused by another owner since it was listed.
		if !x.selection().matches(c) {
			send(part{err: errVanished})
			return
		}
		send(part{context: c})
	}
	limit := quota.FirstPage
	for next := p.after + 1; next <= c.LastSeq && err == nil; {
		var messages []json.RawMessage
		if messages, err = x.page(ctx, c, next, min(uint64(limit), c.LastSeq-next+1)); err != nil {
			err = fmt.Errorf("messages from %d on: %w", next, err)
		}
		size := 0
		for _, m := range messages {
			size += len(m)
		}
		limit = quota.NextPage(len(messages), size, pageBytes, messagePage)
		send(part{messages: messages})
		next += uint64(len(messages))
	}
	if c.LastSeq > 0 && !errors.Is(err, errGivenUp) {
		// The id may have been purged and reused meanwhile. Then the pages are of two contexts,
		// perhaps of two owners, or the later one was too short for them.
		now, checked := x.api.context(ctx, c.ID)
		if checked == nil && now.CreatedAt != c.CreatedAt {
			err = errVanished
		} else if checked != nil {
			err = checked
		}
	}
	send(part{complete: err == nil && ctx.Err() == nil, err: vanishedOr(err)})
}

func vanishedOr(err error) error {
	if errors.Is(err, client.ErrNotFound) {
		return errVanished
	}
	return err
}

// page returns the next messages of c. With --skip-lost, placeholders stand for lost ones.
func (x *exporter) page(ctx context.Context, c *contextEntry, from, limit uint64) ([]json.RawMessage, error) {
	messages, err := x.api.messages(ctx, c.ID, from, int(limit))
	var refused *client.Error
	if !errors.As(err, &refused) || refused.Status != http.StatusGone {
		return messages, err
	}
	if !x.skipLost {
		return nil, fmt.Errorf("%w; --skip-lost exports everything else", err)
	}
	var first, last uint64
	if _, err := fmt.Sscanf(refused.Message, "messages %d to %d", &first, &last); err != nil || last < from {
		last = from
	}
	last = min(last, from+limit-1)
	x.api.say(fmt.Sprintf("context %q: messages %d to %d are lost; writing placeholders", c.ID, from, last))
	for seq := from; seq <= last; seq++ {
		messages = append(messages, appendLost(nil, seq, c.CreatedAt))
	}
	return messages, nil
}

// write writes pieces until there are no more.
func (x *exporter) write(pieces <-chan *piece) error {
	for p := range pieces {
		if p.down != nil {
			x.missing.Add(*p.down)
			continue
		}
		if p.id == "" {
			// A resumed export must come by what it left out again, and one by metadata starts over.
			if x.missing.Len() > 0 || len(x.corrupt) > 0 || x.metadata != nil {
				continue
			}
			// Only after a context of this run: before, the list may not have passed all contexts
			// that the file has, and a cursor says that they need not be remembered.
			if x.bar.contexts.Load() > x.from.contexts+x.from.reopened() {
				if err := x.writeLine(appendCursorLine(x.buf[:0], p.cursor)); err != nil {
					return err
				}
			}
			continue
		}
		written, err := x.writeContext(p)
		switch {
		case errors.Is(err, errVanished):
			x.vanished++
			x.bar.messages.Add(-written)
			err = x.out.rollback()
		case x.skips(err):
			x.api.say(fmt.Sprintf("context %q is unavailable; leaving it out", p.id))
			x.missing.Add(state.Of([]byte(p.id)))
			x.bar.messages.Add(-written)
			err = x.out.rollback()
		case errors.Is(err, client.ErrContextCorrupt) && x.skipLost:
			x.api.say(fmt.Sprintf("context %q is corrupt; leaving it out", p.id))
			x.corrupt = append(x.corrupt, p.id)
			x.bar.messages.Add(-written)
			err = x.out.rollback()
		case errors.Is(err, client.ErrContextCorrupt):
			err = fmt.Errorf("context %q: %w; --skip-lost exports everything else", p.id, err)
		case err != nil:
			err = fmt.Errorf("context %q: %w", p.id, err)
		default:
			x.bar.contexts.Add(1)
			err = x.out.commit()
		}
		if err != nil {
			return err
		}
		x.bar.done.Add(1)
	}
	return nil
}

// writeLine writes and commits a line that belongs to no context.
func (x *exporter) writeLine(line []byte) error {
	if _, err := x.out.Write(line); err != nil {
		return err
	}
	return x.out.commit()
}

// writeContext writes the lines of a context, and returns how many of its messages the output has.
func (x *exporter) writeContext(p *piece) (written uint64, _ error) {
	written = p.after
	for part := range p.parts {
		if part.err != nil || part.complete {
			return written, part.err
		}
		if part.context != nil {
			x.buf = appendContextLine(x.buf[:0], part.context)
			if _, err := x.out.Write(x.buf); err != nil {
				return written, err
			}
		}
		for _, m := range part.messages {
			x.buf = appendMessageLine(x.buf[:0], p.id, m)
			if _, err := x.out.Write(x.buf); err != nil {
				return written, err
			}
		}
		written += uint64(len(part.messages))
		x.bar.messages.Add(uint64(len(part.messages)))
		x.bar.done.Add(int64(len(part.messages)))
	}
	return written, errInterrupted
}
