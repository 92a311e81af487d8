package archive

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// Purger is a Store that can forget contexts and messages. The others never get a context with a
// birth.
//
// A purged context's id is free, and a new context may have it. The archive can lose what it has
// done, the deletion too: then it has rows of the old context again. So a new context with an old
// id has a name of its own in Row, Tip and Read: id and birth (state.View.HistoryID). A Purger
// remembers the birth of the context whose rows it has. Others' rows are neither read nor counted,
// and go when the context stores its own.
type Purger interface {
	Store
	// Purge deletes all rows of contexts that had this id and were born before. Where it fails, a
	// part of them may be left.
	Purge(ctx context.Context, id string, before uint64) error
	// Erase puts the erased form (Erased) in the place of those messages of a context that are
	// stored, and does nothing to others. name is as in Row. Where it fails, a part may be done.
	Erase(ctx context.Context, name string, seqs []ring.Range) error
}

// batchPurger is a Purger that deletes many contexts for about the cost of one.
type batchPurger interface {
	// PurgeAll is Purge for each id, with the number at the same place of before.
	PurgeAll(ctx context.Context, ids []string, before []uint64) error
}

// purgeBatch bounds the contexts of a PurgeAll.
const purgeBatch = 500

// preparer is a Purger that has to look through what it has before the first purge. One node begins
// with that as soon as it can.
type preparer interface {
	Prepare(ctx context.Context) error
}

// Erased returns the row that stays of r once its message is purged. That of an erased row is r
// itself: its message has the same bytes.
func Erased(r Row) Row {
	r.Tokens, r.Message = 0, state.AppendErased(nil, r.Seq, r.Message)
	return r
}

// Birth splits the name of a context. born is 0 unless a purged context had the same id.
func Birth(name string) (id string, born uint64) {
	id, key := state.SplitHistoryID(name)
	if len(id) == len(name) {
		return id, 0
	}
	return id, binary.BigEndian.Uint64([]byte(key[1:]))
}

// Named returns the name of a context with an id and a birth.
func Named(id string, born uint64) string {
	if born == 0 {
		return id
	}
	return id + "\x00" + string(binary.BigEndian.AppendUint64(nil, born))
}

// ContextID returns the id in the name of a context.
func ContextID(name string) string {
	id, _ := Birth(name)
	return id
}

// PurgeNode is what Purges needs of a shard.Node.
type PurgeNode interface {
	Leads(group uint32) bool
	PurgesInArchive(group uint32, tried uint64) shard.ArchivePurge
	LeftInArchive(group uint32) int
	PurgedInArchive(group uint32, through uint64)
	ArchiveFault(err error)
}

// PurgesConfig is what Purges are made of.
type PurgesConfig struct {
	Store Purger
	Node  PurgeNode
	Notes Notebook // takes the journal of purges; nil: there is none
	Logf  func(event string, keyvals ...any)
}

// purgeEvery is the pause between two looks for purged contexts.
const purgeEvery = time.Second

// Purges deletes purged contexts from the archive, in the shards that this node leads. The shards
// remember what is to be done (shard/purge_archive.go). It is apart from the Archiver, so that
// missing rights to delete keep no message from the archive.
type Purges struct {
	cfg PurgesConfig
	// tried has the newest purge of each shard that was deleted, settled or not.
	tried [state.Shards]uint64

	mu       sync.Mutex
	left     int // contexts
	failures [len(kinds)]uint64
}

// NewPurges returns Purges that do nothing until Run or Round.
func NewPurges(cfg PurgesConfig) *Purges { return &Purges{cfg: cfg} }

// Run deletes until ctx is done.
func (p *Purges) Run(ctx context.Context) {
	var logged string
	var loggedAt time.Time
	wait := purgeEvery
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		err := p.Round(ctx)
		if wait = purgeEvery; err == nil {
			logged = ""
			continue
		}
		wait = backoffMax
		if kind := Kind(err); ctx.Err() == nil && (kind != logged || time.Since(loggedAt) >= logEvery) {
			logged, loggedAt = kind, time.Now()
			p.cfg.Logf("archive_purge_failed", "kind", kind, "error", err)
		}
	}
}

// Round deletes what is purged by now. After an error the next one goes on.
func (p *Purges) Round(ctx context.Context) (err error) {
	left := 0
	if s, ok := p.cfg.Store.(preparer); ok && p.cfg.Node.Leads(0) {
		err = s.Prepare(ctx)
	}
	for g := range uint32(state.Shards) {
		left += p.cfg.Node.LeftInArchive(g)
		if err == nil {
			err = p.shard(ctx, g)
		}
	}
	if ctx.Err() != nil {
		return err
	}
	fault := err
	if errors.Is(err, ErrUnavailable) {
		fault = ErrUnavailable // clients need no address of the store
	}
	p.cfg.Node.ArchiveFault(fault)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left = left
	if err != nil {
		p.failures[slices.Index(kinds[:], Kind(err))]++
	}
	return err
}

// shard deletes what is purged in a shard.
func (p *Purges) shard(ctx context.Context, group uint32) error {
	tried := p.tried[group]
	job := p.cfg.Node.PurgesInArchive(group, tried)
	if err := p.journal(ctx, group, job.Purged); err != nil {
		return err
	}
	var due []state.PurgedID
	for _, x := range job.Purged {
		if x.Index <= job.Settled || x.Index > tried {
			due = append(due, x)
		}
	}
	for len(due) > 0 {
		n, err := p.deleteFirst(ctx, due)
		if err != nil {
			return err
		}
		p.tried[group] = max(p.tried[group], due[n-1].Index)
		due = due[n:]
	}
	p.cfg.Node.PurgedInArchive(group, job.Settled)
	return nil
}

// deleteFirst carries out the first n purges: one, or a batch of whole contexts.
func (p *Purges) deleteFirst(ctx context.Context, due []state.PurgedID) (n int, err error) {
	first := due[0]
	store, takesBatches := p.cfg.Store.(batchPurger)
	switch {
	case len(first.Seqs) > 0:
		return 1, p.cfg.Store.Erase(ctx, first.ID, first.Seqs)
	case first.Within:
		return 1, nil // it has erased no message
	case !takesBatches:
		return 1, p.cfg.Store.Purge(ctx, first.ID, first.Index)
	}
	var ids []string
	var before []uint64
	for _, x := range due[:min(len(due), purgeBatch)] {
		if len(x.Seqs) > 0 || x.Within {
			break
		}
		ids = append(ids, x.ID)
		before = append(before, x.Index)
	}
	return len(ids), store.PurgeAll(ctx, ids, before)
}

// journal records the purges of a shard that this node has not tried yet.
func (p *Purges) journal(ctx context.Context, group uint32, purged []state.PurgedID) error {
	if p.cfg.Notes == nil {
		return nil
	}
	var records []PurgeRecord
	for _, x := range purged {
		if x.Index > p.tried[group] {
			records = append(records, recordOf(group, &x))
		}
	}
	return writeJournal(ctx, p.cfg.Notes, records)
}

// WriteMetrics writes the series. Any goroutine.
func (p *Purges) WriteMetrics(w *ops.MetricsWriter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w.Gauge("fastpaca_archive_purges_pending",
		"Purged contexts of which the archive may have messages, on shards that this node leads.", float64(p.left))
	for i, n := range p.failures {
		w.Counter(`fastpaca_archive_purge_failures_total{kind="`+kinds[i]+`"}`,
			"Failed deletions of purged contexts; the log and the receipt say why.", n)
	}
}
