package standby

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/sleep"
	"github.com/fastpaca/context-store/shard/state"
)

// Archive is a node's archive.
type Archive struct {
	Store archive.Recoverable
	// Named is Store under the names that shards use, which differ if LegacyNames is set: births
	// from before state.RulesLive are then left out (archive.SinceLive).
	Named       archive.Purger
	LegacyNames bool
	Claim       *archive.Claim
	// MarkEvery is how often a running store writes a new mark (place.Mark) to the archive.
	MarkEvery time.Duration
}

// MarkInterval returns Archive.MarkEvery for a flush interval, so that marks add little to the
// requests that the operator has chosen to pay for.
func MarkInterval(flush time.Duration) time.Duration {
	return min(max(2*flush, time.Second), 2*time.Minute)
}

// Guard decides whether a node may write to its archive. It has two ways to find that the archive
// is ahead of the store:
//
//   - The archive has a mark that the store did not write. This notices any other copy that has run
//     since, whatever it did.
//   - The archive has more messages of a context than the store. This is checked at each start. It
//     covers archives without marks, and copies that are younger than one interval of marks.
//
// Its methods, except CheckCurrent, are for one goroutine at a time.
type Guard struct {
	Node    *cluster.Node
	Archive *Archive
	Logf    func(event string, keyvals ...any)

	compared bool      // checkMessages has passed, and the archive has been reachable since
	revoked  []byte    // as last written to the archive
	trimmed  time.Time // when the journal of purges was last trimmed
}

const (
	// checkContexts is about how many contexts one request to the archive asks about.
	checkContexts = 5000
	// standbyPoll is how often Watch looks whether another node has put the store in standby.
	standbyPoll = 100 * time.Millisecond
	// markTries bounds the attempts to write a mark while other nodes do the same.
	markTries = 8
	// anySeq is above every seq, and fits a bigint of Postgres.
	anySeq = 1 << 62
)

func markKey(n *cluster.Node) string    { return "mark/" + n.StoreID() }
func revokedKey(n *cluster.Node) string { return "revoked/" + n.StoreID() }

// readMark returns the archive's mark and its encoding. Both are empty if there is none.
func (a *Archive) readMark(ctx context.Context, n *cluster.Node) (m place.Mark, raw []byte, err error) {
	raw, err = a.Store.Note(ctx, markKey(n))
	if errors.Is(err, archive.ErrNoNotes) || err == nil && raw == nil {
		return m, nil, nil
	}
	if err == nil && json.Unmarshal(raw, &m) != nil {
		err = fmt.Errorf("%w: note %s is malformed; delete it", archive.ErrDamaged, markKey(n))
	}
	return m, raw, err
}

// look checks whose archive it is, and allows reads if it is this store's.
func (a *Archive) look(ctx context.Context) error {
	owner, err := a.Store.Owner(ctx)
	if err != nil {
		return err
	}
	return a.Claim.Look(owner)
}

// Admit is archive.Config.Admit. It changes nothing in the archive.
func (g *Guard) Admit(ctx context.Context) error {
	compared := g.compared
	g.compared = false
	if g.Node.Sync(place.Group) != nil {
		return archive.ErrReadOnly // without the map the node cannot know
	}
	if err := g.Archive.look(ctx); err != nil {
		return err
	}
	if _, _, err := g.checkMark(ctx); err != nil {
		return err
	}
	if compared {
		// A later step has failed, for example on a read-only database, and is retried every few seconds.
		g.compared = true
		return nil
	}
	err := g.checkMessages(ctx)
	g.compared = err == nil
	if errors.Is(err, archive.ErrNotReady) {
		return nil // an archive that is not set up has no messages; the archiver reports what else it may be
	}
	return err
}

// checkMark returns the archive's mark, or archive.ErrReadOnly if the store is or goes in standby.
func (g *Guard) checkMark(ctx context.Context) (mark place.Mark, raw []byte, err error) {
	if g.Node.Recovery().Standby != place.Promoted {
		return mark, nil, archive.ErrReadOnly
	}
	if mark, raw, err = g.Archive.readMark(ctx, g.Node); err != nil || raw == nil || g.Node.Recovery().Mark.Covers(mark) {
		return mark, raw, err
	}
	if g.Node.Sync(place.Group) != nil {
		return mark, nil, archive.ErrReadOnly
	} else if g.Node.Recovery().Mark.Covers(mark) {
		return mark, raw, nil // this node's map was behind
	}
	return mark, nil, g.ahead("written_at", time.UnixMilli(mark.Ms).UTC().Format(time.RFC3339))
}

// CheckCurrent is archive.CatalogConfig.CheckCurrent.
func (g *Guard) CheckCurrent(ctx context.Context) (isProven bool, err error) {
	_, raw, err := g.checkMark(ctx)
	return raw != nil, err
}

// ahead puts the store in standby.
func (g *Guard) ahead(evidence ...any) error {
	g.Node.EnterStandby(place.ArchiveAhead)
	g.Logf("archive_ahead", evidence...)
	_ = g.Node.ShareStandby() // the node keeps trying
	return archive.ErrReadOnly
}

// checkMessages compares the contexts of this node's replicas with the archive.
func (g *Guard) checkMessages(ctx context.Context) error {
	// An archive that cannot be read fails here, before each retry would read the index.
	if err := g.Archive.Named.Newest(ctx, []archive.Tip{{Context: "any", Seq: anySeq}}); err != nil {
		return err
	}
	var tips []archive.Tip
	for shard := range uint32(state.Shards) {
		entries, _ := g.Node.Shard().Index(shard) // none without a replica
		for _, e := range entries {
			if !g.Node.Shard().ArchiveHasPurged(e.ID) {
				tips = append(tips, archive.Tip{Context: e.HistoryID(), Seq: e.Last})
			}
			if len(tips) >= checkContexts {
				if err := g.compare(ctx, tips); err != nil {
					return err
				}
				tips = tips[:0]
			}
		}
	}
	return g.compare(ctx, tips)
}

// compare checks that the archive has no message after any of the tips.
func (g *Guard) compare(ctx context.Context, own []archive.Tip) error {
	stored := make([]archive.Tip, len(own))
	for i := range own {
		stored[i] = archive.Tip{Context: own[i].Context, Seq: anySeq}
	}
	if err := g.Archive.Named.Newest(ctx, stored); err != nil {
		return err
	}
	for i, tip := range stored {
		if tip.Seq <= own[i].Seq {
			continue
		}
		// This replica may be behind. The leader has everything that this cluster has archived.
		id, born := archive.Birth(tip.Context)
		now, err := lookup(g.Node, id)
		if err != nil && slices.Contains(g.Node.Shard().CorruptContexts(), id) {
			continue // it must not keep all others from the archive
		}
		if err != nil {
			return archive.ErrReadOnly
		}
		if now.Exists && now.Born == born && tip.Seq > now.Last {
			return g.ahead("context_id", id, "last_seq", now.Last, "archived_seq", tip.Seq)
		}
	}
	return nil
}

// Admitted is archive.Config.Admitted. It writes a new mark, which outdates every copy of the store
// that was made before this start, and lets contexts expire.
func (g *Guard) Admitted(ctx context.Context) error {
	err := g.advance(ctx)
	if err == nil {
		g.Node.ArchiveChecked()
	}
	return err
}

// advance commits a new mark and writes it to the archive.
func (g *Guard) advance(ctx context.Context) error {
	for range markTries {
		_, old, err := g.checkMark(ctx)
		if err != nil {
			return err
		}
		next := place.Mark{Nonce: rand.Uint64(), Ms: g.Node.Now().UnixMilli()}
		err = g.Node.UpdateRecovery(func(r *place.Recovery) {
			next.Count = r.Mark.Count + 1
			r.Mark = next
		})
		if errors.Is(err, cluster.ErrOlder) {
			return nil // marks begin when the upgrade is finished
		} else if err != nil {
			return archive.ErrReadOnly
		}
		if swapped, err := g.Archive.writeMark(ctx, g.Node, old, next); swapped || err != nil {
			return err
		}
		// Another node of this cluster was faster, or another copy of the store.
		if now, raw, err := g.checkMark(ctx); err != nil || !bytes.Equal(raw, old) && now.Count > next.Count {
			return err
		}
	}
	return archive.ErrReadOnly
}

func (a *Archive) writeMark(ctx context.Context, n *cluster.Node, old []byte, m place.Mark) (swapped bool, err error) {
	raw, _ := json.Marshal(m) // numbers do not fail
	if swapped, err = a.Store.SwapNote(ctx, markKey(n), old, raw); errors.Is(err, archive.ErrNoNotes) {
		return true, nil
	}
	return swapped, err
}

// Watch keeps the archive's notes current. It returns when the store is in standby, or ctx is done.
// Failures are left to the archiver to report.
func (g *Guard) Watch(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { // apart, because a request to the archive may hang
		defer close(done)
		for round := 1; sleep.For(ctx, g.Archive.MarkEvery/2) == nil; round++ {
			if round%2 == 1 || !g.Node.Shard().Leads(place.Group) {
				_, _, _ = g.checkMark(ctx)
			} else if g.advance(ctx) == nil {
				g.keepNotes(ctx)
			}
		}
	}()
	for g.Node.Recovery().Standby == place.Promoted && sleep.For(ctx, standbyPoll) == nil {
	}
	cancel()
	<-done
}

// keepNotes writes the revoked tokens when they have changed, and trims the journal once a day.
func (g *Guard) keepNotes(ctx context.Context) {
	if list := g.Node.Map().Revoked; len(list) > 0 {
		raw, _ := json.Marshal(list) // numbers do not fail
		if !bytes.Equal(raw, g.revoked) && g.Archive.Store.SetNote(ctx, revokedKey(g.Node), raw) == nil {
			g.revoked = raw
		}
	}
	if now := time.Now(); now.Sub(g.trimmed) > 24*time.Hour {
		g.trimmed = now
		_ = archive.TrimJournal(ctx, g.Archive.Store, now)
	}
}

// lookup returns a context as the leader of its shard has it.
func lookup(n *cluster.Node, id string) (cluster.Found, error) {
	r, err := n.CallShard(&cluster.ShardCall{Op: cluster.OpLookup, Shard: state.Of([]byte(id)), ID: id})
	if err != nil {
		return cluster.Found{}, err
	}
	return r.Found, nil
}
