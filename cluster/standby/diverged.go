package standby

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// A context has diverged if clients appended to it during the standby and the archive has other
// messages at the same seqs. Both were acknowledged, so both are kept: the context keeps what it
// has, and the lost messages move to a soft-deleted context of their own.
//
// An archive can delete only whole contexts, and its older rows may be the only copy. So:
//
//  1. All rows are copied to the new context.
//  2. A note in the archive records the rewrite, so that a later promotion can finish it.
//  3. The rows are deleted, and those that the original context counts on are stored again.
//  4. The messages that both contexts share are purged from the new one, and the note is dropped.

// rewrite is the note of step 2.
type rewrite struct {
	Name    []byte `json:"name"`    // of the rows
	Copy    string `json:"copy"`    // id of the new context
	Shared  uint64 `json:"shared"`  // messages that both contexts have
	Through uint64 `json:"through"` // rows to store again
	Stored  bool   `json:"stored"`  // step 3 is done
}

const (
	rewriteKeys = "rewrites/"
	idMax       = 255 // bytes of a context id
)

// recoveredID returns the id of the context for the lost messages of id. It is the same for all
// attempts at one promotion.
func recoveredID(id string, fencedMs int64) string {
	suffix := ".recovered-" + time.UnixMilli(fencedMs).UTC().Format("20060102T150405Z")
	if len(id)+len(suffix) > idMax {
		suffix = "-" + archive.HashID(id)[:8] + suffix
		id = strings.ToValidUTF8(id[:idMax-len(suffix)], "")
	}
	return id + suffix
}

// setAside resolves a context that differs from the archive from the seq at on.
func (p *promotion) setAside(c *archive.Listed, id string, own *cluster.Found, at uint64) error {
	r := rewrite{Name: []byte(c.Name), Copy: recoveredID(id, p.node.Recovery().FencedMs), Shared: at - 1}
	if p.nameOf(id, own) == c.Name {
		r.Through = own.Archived
	}
	aside, err := lookup(p.node, r.Copy)
	if err == nil && !aside.Exists {
		aside, err = p.recreate(r.Copy, p.node.Now().UnixMilli(), p.ownerOf(c, id, own), true)
	}
	if err != nil {
		return err
	}
	if err := p.extend(c, r.Copy, &aside, ring.Without(own.Erased, []ring.Range{{From: at, To: anySeq}})); err != nil {
		return err
	}
	key := rewriteKeys + archive.HashID(id)
	if err := p.noteRewrite(key, &r); err != nil {
		return err
	}
	return p.rewrite(key, &r)
}

// ownerOf returns the metadata for the lost messages of c, so that a search for a user's data finds
// them. Those of own apply only if it is the same incarnation, or nothing speaks against that.
func (p *promotion) ownerOf(c *archive.Listed, id string, own *cluster.Found) []byte {
	switch {
	case c.Metadata != nil && c.CreatedMs != own.CreatedMs:
		return c.Metadata
	case p.nameOf(id, own) != c.Name && p.purgesOf(id).skippedAfter(own.CreatedMs):
		return nil
	}
	return own.Metadata
}

func (p *promotion) noteRewrite(key string, r *rewrite) error {
	note, _ := json.Marshal(r) // strings and numbers do not fail
	if err := p.archive.Store.SetNote(p.ctx, key, note); !errors.Is(err, archive.ErrNoNotes) {
		return err
	}
	return nil
}

// finishRewrites completes the rewrites of an interrupted promotion.
func (p *promotion) finishRewrites() error {
	return p.archive.Store.Notes(p.ctx, rewriteKeys, rewriteKeys+"g", func(key string, value []byte) error {
		var r rewrite
		if err := json.Unmarshal(value, &r); err != nil {
			return fmt.Errorf("%w: note %s: %w", archive.ErrDamaged, key, err)
		}
		return p.rewrite(key, &r)
	})
}

// rewrite carries out steps 3 and 4.
func (p *promotion) rewrite(key string, r *rewrite) error {
	id, _ := archive.Birth(string(r.Name))
	aside, err := lookup(p.node, r.Copy)
	if err != nil {
		return err
	} else if !aside.Exists {
		return fmt.Errorf("another copy of the store was interrupted while it rewrote context %q in the archive: "+
			"finish the promotion of that copy, or delete the note %s", id, key)
	}
	if !r.Stored {
		if err := p.storeAgain(r, &aside); err != nil {
			return err
		}
		// Repeating step 3 after step 4 would store erased messages.
		r.Stored = true
		if err := p.noteRewrite(key, r); err != nil {
			return err
		}
	}
	if r.Shared > 0 {
		if err := p.submit(&aside, encodePurgeMessages(r.Copy, aside.Born, [16]byte{}, []ring.Range{{From: 1, To: r.Shared}})); err != nil {
			return err
		}
	}
	if err := p.archive.Store.DropNotes(p.ctx, key, key+"\x01"); err != nil && !errors.Is(err, archive.ErrNoNotes) {
		return err
	}
	p.logf("context_diverged", "context_id", id, "from_seq", r.Shared+1, "recovered_as", r.Copy)
	p.count(func(report *Report) {
		if report.Diverged++; len(report.Recovered) < recoveredMax {
			report.Recovered = append(report.Recovered, r.Copy)
		}
	})
	return nil
}

// storeAgain carries out step 3.
func (p *promotion) storeAgain(r *rewrite, aside *cluster.Found) error {
	id, born := archive.Birth(string(r.Name))
	if err := p.archive.Store.PurgeAll(p.ctx, archive.ContextPurge(id, born+1)); err != nil {
		return err
	}
	var rows []archive.Row
	size := 0
	return p.eachOwn(r.Copy, aside, 1, r.Through, func(m *ring.Stored) (err error) {
		tokens, ms, _ := state.StoredFacts(m.JSON)
		rows = append(rows, archive.Row{Context: string(r.Name), Seq: m.Seq, Tokens: tokens, InsertedMs: ms, Message: m.JSON})
		if size += len(m.JSON); size >= 8*copyPage.Bytes || m.Seq == r.Through {
			_, err = p.archive.Store.Put(p.ctx, rows)
			rows, size = nil, 0
		}
		return err
	})
}
