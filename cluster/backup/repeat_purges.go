package backup

import (
	"context"
	"fmt"
	"math"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// A backup has the messages that were purged after it. So a restore into a running store collects the
// purges that the store knows for the context, and repeats them on each copy that it has loaded. The
// purge of the whole context is not among them: naming it in a restore is the way to undo that.

// learnPurges adds the purges of messages that the store knows under an id for the context of the backup.
func (c *contextLoad) learnPurges(ctx context.Context, id string, found *cluster.Found) error {
	// An earlier restore has given the same context another Born.
	isSame := found.Exists && found.CreatedMs == c.entry.CreatedMs
	// The seqs after the backup belong to whatever is appended next.
	spared := []ring.Range{{From: c.entry.Last + 1, To: math.MaxInt64}}
	for _, p := range found.MessagePurges {
		isOfLive := isSame && p.Born == found.Born
		if p.Born == c.born && !isOfLive {
			c.addPurge(p.LostPurge, spared)
		}
	}
	if !isSame {
		return nil
	}
	diverged, err := c.divergedSeqs(ctx, id, found)
	if err != nil {
		return err
	}
	spared = ring.Union(spared, diverged)
	for _, p := range found.MessagePurges {
		if p.Born == found.Born {
			c.addPurge(p.LostPurge, spared)
		}
	}
	// The context itself remembers them longer than the receipts, but without the ids.
	if len(found.Erased) > 0 {
		c.addPurge(cluster.LostPurge{Seqs: found.Erased}, spared)
	}
	return nil
}

// addPurge notes a purge without the spared messages, unless it has no others.
func (c *contextLoad) addPurge(p cluster.LostPurge, spared []ring.Range) {
	ofSummary := len(p.Seqs) == 0
	p.Seqs = ring.Without(p.Seqs, spared)
	if ofSummary || len(p.Seqs) > 0 {
		c.purges = append(c.purges, p)
	}
}

// divergedSeqs returns the seqs at which the store has erased another message than the backup has, as
// after the restore of an older backup. An erased message keeps its time, which tells them apart.
func (c *contextLoad) divergedSeqs(ctx context.Context, id string, found *cluster.Found) (seqs []ring.Range, _ error) {
	for _, r := range c.entry.Runs {
		if !ring.Overlap(found.Erased, r.From, r.To) {
			continue
		}
		msgs, err := c.packs.run(ctx, r)
		if err != nil {
			return nil, err
		}
		for _, m := range msgs {
			if !ring.Overlap(found.Erased, m.Seq, m.Seq) {
				continue
			}
			call := cluster.ShardCall{Op: cluster.OpReadRun, Shard: state.Of([]byte(id)), ID: id, Key: found.Key, From: m.Seq, To: m.Seq}
			reply, err := c.store.read(ctx, call)
			if err != nil {
				return nil, err
			}
			// A message that is only in the archive is not returned, and counts as the same.
			erased, _ := state.ParseRun(reply.Data)
			if len(erased) > 0 && erased[0].Seq == m.Seq && insertedMs(&erased[0]) != insertedMs(&m) {
				seqs = append(seqs, ring.Range{From: m.Seq, To: m.Seq})
			}
		}
	}
	return seqs, nil
}

func insertedMs(m *ring.Stored) int64 {
	_, ms, _ := state.StoredFacts(m.JSON)
	return ms
}

// repeatPurges purges the loaded context again. It can be repeated.
func (c *contextLoad) repeatPurges(ctx context.Context) error {
	for _, p := range c.purges {
		// The key of a purge depends on the context's id. Without it, a purge within the summary takes all of that.
		if c.As != c.ID && len(p.Seqs) == 0 {
			p.Key = state.MessageKey([]byte(c.As), nil)
		}
		_, err := c.step(ctx, &request{Op: opRepeatPurge, Ms: c.entry.CreatedMs, Call: cluster.ShardCall{Purge: p}}, nil)
		if err != nil {
			return fmt.Errorf("context %q is restored with text that was purged after the backup; run the command again: %w", c.As, err)
		}
	}
	return nil
}

// repeatPurge serves opRepeatPurge.
func (s *Server) repeatPurge(req *request) (cluster.ShardReply, error) {
	id, purge := req.Load.ID, req.Call.Purge
	if CheckID(id) != nil || !ring.Ascending(purge.Seqs) {
		return cluster.ShardReply{}, ErrRequest
	}
	shard := state.Of([]byte(id))
	lookup, err := s.Node.CallShard(&cluster.ShardCall{Op: cluster.OpLookup, Shard: shard, ID: id})
	if err != nil {
		return cluster.ShardReply{}, err
	}
	own := &lookup.Found
	if !own.Exists || own.CreatedMs != req.Ms {
		return cluster.ShardReply{Code: state.CodeNotFound}, nil
	}
	cmds, err := s.planPurge(id, own, purge)
	if err != nil {
		return cluster.ShardReply{}, err
	}
	for _, cmd := range cmds {
		cmd = state.SetInArchive(cmd, s.HasArchive)
		reply, err := s.Node.CallShard(&cluster.ShardCall{Op: cluster.OpSubmit, Shard: shard, Cmd: cmd, For: own.Incarnation()})
		if err != nil {
			return cluster.ShardReply{}, err
		}
		if reply.Code != state.CodeOK {
			return *reply, nil
		}
	}
	return cluster.ShardReply{}, nil
}

// planPurge returns the commands that erase what own still has of a purge.
func (s *Server) planPurge(id string, own *cluster.Found, purge cluster.LostPurge) (cmds [][]byte, _ error) {
	ofSummary := len(purge.Seqs) == 0
	purge.Seqs = ring.Without(purge.Seqs, own.Erased)
	// The summary comes first: its copies are found by the text of the messages.
	if own.HasSummary && (ofSummary || len(purge.Seqs) > 0) {
		call := &cluster.ShardCall{Op: cluster.OpPlanPurge, Shard: state.Of([]byte(id)), ID: id, Key: own.Key, Purge: purge}
		plan, err := s.Node.CallShard(call)
		if err != nil {
			return nil, err
		}
		if plan.Data != nil {
			cmds = append(cmds, plan.Data)
		}
	}
	if len(purge.Seqs) > 0 {
		cmds = append(cmds, state.EncodePurgeMessages(nil, []byte(id), own.Born, purge.Key, purge.Seqs))
	}
	return cmds, nil
}
