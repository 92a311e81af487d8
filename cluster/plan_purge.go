package cluster

import (
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// LostPurge is a purge within a context that a promotion or a restore repeats.
type LostPurge struct {
	Key      [16]byte // edit.Purge.Key; zero: unknown
	PurgedMs int64
	Seqs     []ring.Range // of its messages that the context still has
}

// planSummaryPurge serves OpPlanPurge. It returns the command that erases from the summary what the
// lost purge had erased there, or nil if there is nothing to erase.
func (n *Node) planSummaryPurge(store *shard.Node, c *ShardCall) ([]byte, error) {
	var v state.View
	found, err := store.Current(c.ID, &v)
	if err != nil {
		return nil, err
	}
	if !found || v.MessagesKey() != c.Key {
		return nil, shard.ErrChanged
	}
	history := func(seq uint64) ([]byte, bool) {
		run, _ := store.ReadRun(c.ID, c.Key, seq, seq) // empty after an error
		msgs, _ := state.ParseRun(run)
		if len(msgs) == 0 {
			return nil, false
		}
		return msgs[0].JSON, true
	}
	change := n.opt.RepeatInSummary(&v, history, c.Purge.Key, c.Purge.PurgedMs, c.Purge.Seqs)
	if change == nil {
		return nil, nil
	}
	cmd := state.EncodePurgeMessages(nil, []byte(c.ID), v.Ext.Born, c.Purge.Key, nil)
	return state.PurgeInSummary(state.PurgeInArchive(cmd), change), nil
}
