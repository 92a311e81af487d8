package archive

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/fastpaca/context-store/internal/sleep"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

const (
	// A paced sweep works for sweepSlice between two rests. Its first slice is longer, so that a small
	// archive needs no rest.
	sweepSlice      = 100 * time.Millisecond
	sweepFirstSlice = time.Second
	// sweepRestMax bounds a rest, during which nobody looks at the witness.
	sweepRestMax = 5 * time.Second
)

// errOutdated ends a sweep that has no shard left, or whose archive may have gone back.
var errOutdated = errors.New("the sweep is outdated")

// sweepPage bounds one read of messages that should be erased.
var sweepPage = Page{Rows: 1000, Bytes: 1 << 20}

// purgeSweep matches the ids in the archive against the receipts of some shards, which have only
// their hashes. It repeats each finished purge whose rows it finds.
type purgeSweep struct {
	*PurgeAudit
	shards   map[uint32]bool
	suspects []suspect // the next batch

	// The progress, from which run resumes after an error:
	witnessed    bool   // the witness is renewed
	lastName     string // of the messages that are matched
	messagesDone bool
	lastRow      string // in the table of contexts

	paced          bool // false once there is a sign that the archive has lost purges
	outdated       bool // see errOutdated, which a store may wrap in an error of its own
	worked, rested time.Duration
	restAt         time.Time // when the current slice of work ends
	sliceBegan     time.Time
}

// suspect is a finished purge whose id has rows.
type suspect struct {
	purge state.PurgedID
	// isSafe gets a linearizable view of the context which has the id now, or nil: a receipt alone
	// must never cost a live context its rows.
	isSafe func(live *state.View) bool
}

func (s *purgeSweep) run(ctx context.Context) error {
	s.beginSlice(sweepFirstSlice)
	if !s.witnessed {
		// The new witness covers the deletions of other nodes that the sweep is about to see.
		if err := s.renewWitness(ctx); err != nil {
			return err
		}
		s.witnessed = true
	}
	// The batch of a failed attempt comes first, so that it cannot grow with each one.
	if err := s.repeat(ctx); err != nil {
		return err
	}
	if !s.messagesDone {
		if err := s.sweepMessages(ctx); err != nil {
			return err
		}
	}
	return s.sweepTable(ctx)
}

func (s *purgeSweep) beginSlice(length time.Duration) {
	s.sliceBegan = time.Now()
	s.restAt = s.sliceBegan.Add(length)
}

// pace rests at the end of a slice. A paced sweep can take hours, so it then looks for what a round would
// have noticed meanwhile.
func (s *purgeSweep) pace(ctx context.Context) error {
	now := time.Now()
	if !s.paced || now.Before(s.restAt) {
		return nil
	}
	rest := min(sweepShare*now.Sub(s.sliceBegan), sweepRestMax)
	if sleep.For(ctx, rest) != nil {
		return ctx.Err()
	}
	s.rested += rest
	s.beginSlice(sweepSlice)
	wentBack := s.mayHaveGoneBack(ctx, time.Now())
	if wentBack {
		s.wentBack.Store(true) // for the next round
	}
	s.noteLeaders(time.Now())
	maps.DeleteFunc(s.shards, func(group uint32, _ bool) bool { return !s.audited[group].leads })
	s.outdated = wentBack || len(s.shards) == 0
	if s.outdated {
		return errOutdated
	}
	return nil
}

// sweepMessages matches the contexts of which the archive has messages.
func (s *purgeSweep) sweepMessages(ctx context.Context) error {
	err := s.cfg.Store.List(ctx, s.lastName, func(c *Listed) error {
		id, born := Birth(c.Name)
		if err := s.matchContext(ctx, id, born); err != nil {
			return err
		}
		if err := s.matchMessages(ctx, id); err != nil {
			return err
		}
		s.lastName = c.Name
		return s.pace(ctx)
	})
	if err != nil {
		return err
	}
	s.messagesDone = true
	return s.repeat(ctx)
}

// sweepTable matches the table of contexts, which also has the id and metadata of a context without
// archived messages.
func (s *purgeSweep) sweepTable(ctx context.Context) error {
	table, hasTable := s.cfg.Store.(ContextLister)
	if !hasTable {
		return nil
	}
	err := table.ListContexts(ctx, s.lastRow, func(row *ContextRow) error {
		if err := s.matchRow(ctx, row); err != nil {
			return err
		}
		s.lastRow = row.ID
		return s.pace(ctx)
	})
	if err != nil {
		return err
	}
	return s.repeat(ctx)
}

// receiptsOf returns the finished purges of an id. Purges carries out the others.
func (s *purgeSweep) receiptsOf(id string) state.Receipts {
	group := state.Of([]byte(id))
	m := s.cfg.Node.State(group)
	if !s.shards[group] || m == nil {
		return state.Receipts{}
	}
	return m.FinishedPurges(id, s.cfg.Node.ArchiveClean(group))
}

// matchContext handles the rows of the context with an id and a birth.
func (s *purgeSweep) matchContext(ctx context.Context, id string, born uint64) error {
	purge := s.receiptsOf(id).Whole
	if born >= purge.Index {
		return nil
	}
	return s.add(ctx, purge, func(live *state.View) bool { return live == nil || s.survives(live, purge) })
}

// matchRow handles a row of the table of contexts, which has no birth.
func (s *purgeSweep) matchRow(ctx context.Context, row *ContextRow) error {
	purge := s.receiptsOf(row.ID).Whole
	if purge.Index == 0 || row.CreatedMs > purge.PurgedMs {
		return nil
	}
	return s.add(ctx, purge, func(live *state.View) bool {
		// A context that was restored from a backup has kept its time of creation.
		return live == nil || s.survives(live, purge) && live.CreatedMs() != row.CreatedMs
	})
}

// survives reports whether the rows of a live context stay when a purge of its id is repeated. A
// bucket has those of an early birth under the bare id, like those of the purged one (SinceLive).
func (s *purgeSweep) survives(live *state.View, purge state.PurgedID) bool {
	since := s.cfg.Node.LiveSince(state.Of([]byte(purge.ID)))
	return since != 0 && live.Ext.Born >= max(since, purge.Index)
}

// matchMessages reads the purged messages of an id, to find those that have their text again.
func (s *purgeSweep) matchMessages(ctx context.Context, id string) error {
	for _, purge := range s.receiptsOf(id).Messages {
		err := s.checkErased(ctx, purge.ID, purge.Seqs)
		if errors.Is(err, errHasText) {
			err = s.add(ctx, purge, func(live *state.View) bool {
				// The receipt may be that of an earlier context, even with the same birth of 0.
				return live != nil && live.HistoryID() == purge.ID && len(ring.Without(purge.Seqs, live.Ext.Erased)) == 0
			})
		} else if errors.Is(err, ErrDamaged) {
			s.logFailure(err)
			continue // it must not keep the text of all others in the archive
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errHasText = errors.New("a purged message has its text")

// checkErased returns errHasText unless the stored ones of some messages are erased.
func (s *purgeSweep) checkErased(ctx context.Context, name string, seqs []ring.Range) error {
	for _, span := range seqs {
		for from := span.From; from <= span.To; {
			next := span.To + 1
			err := s.cfg.Named.Read(ctx, name, from, span.To, sweepPage, func(row *Row) error {
				if !state.IsErased(row.Seq, row.Message) {
					return errHasText
				}
				next = row.Seq + 1
				return nil
			})
			if err != nil {
				return err
			}
			from = next
		}
	}
	return nil
}

// add puts a purge in the batch.
func (s *purgeSweep) add(ctx context.Context, purge state.PurgedID, isSafe func(live *state.View) bool) error {
	s.paced = false
	s.suspects = append(s.suspects, suspect{purge, isSafe})
	if len(s.suspects) < PurgeBatch {
		return nil
	}
	return s.repeat(ctx)
}

// safePurges returns the purges of the batch that may be repeated. Each attempt checks them again,
// because an outage can last long.
func (s *purgeSweep) safePurges() (safe []state.PurgedID, _ error) {
	for _, x := range s.suspects {
		id := ContextID(x.purge.ID)
		if !s.shards[state.Of([]byte(id))] {
			continue // the shard's new leader sweeps it
		}
		live := &state.View{}
		found, err := s.cfg.Node.Current(id, live)
		if errors.As(err, new(*shard.CorruptError)) {
			continue // the rows may be its only copy
		}
		if err != nil {
			return nil, err
		}
		if !found {
			live = nil
		}
		if x.isSafe(live) {
			safe = append(safe, x.purge)
		}
	}
	return safe, nil
}

// repeat carries out the batch. The journal has gone back too, so it gets the purges again.
func (s *purgeSweep) repeat(ctx context.Context) error {
	lost, err := s.safePurges()
	if err != nil {
		return err
	}
	if len(lost) == 0 {
		s.suspects = nil
		return nil
	}
	var records []PurgeRecord
	for _, x := range lost {
		records = append(records, recordOf(state.Of([]byte(ContextID(x.ID))), &x))
	}
	if err := writeJournal(ctx, s.cfg.Store, records); err != nil {
		return err
	}
	if err := s.cfg.Named.PurgeAll(ctx, appendPurges(nil, lost)...); err != nil {
		return err
	}
	s.Purged(ctx)
	s.cfg.OnRepeat()
	s.cfg.Logf("archive_lost_purges", "purges", len(lost))
	s.suspects = nil
	return nil
}
