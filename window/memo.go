package window

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window/selector"
)

// memo is the selector's Memo of a context. It lives in the node's cache beside the render plans,
// so it counts against the same limit, and edits and purges clear it.
type memo struct {
	selector.Memo
	holdsFor memoState
}

// memoState is what the entries of a memo depend on beside their messages. It has no pointer to the
// context, which must be free to leave memory.
type memoState struct {
	createdMs int64
	born      uint64
	config    *state.Config
	origin    uint64
	edited    uint64 // the version of the newest edit
}

// borrowMemo takes the memo of v out of the cache. It returns nil where reads are quick without
// one. A concurrent read starts with an empty memo.
func borrowMemo(v *state.View) *memo {
	e := v.Ext
	p := &e.Config.Policy
	rewrites := p.Reduces() || p.Strategy == state.SkipParts
	cuts := !p.CountsMessages() && (e.Trimmed(v.LiveFrom) || v.Used > e.Config.TokenBudget)
	cache, _ := v.Cache().(*message.Cache)
	if v.Rules() < state.RulesTally || !rewrites && (!cuts || cache == nil) {
		return nil
	}
	now := memoState{createdMs: v.CreatedMs(), born: e.Born, config: e.Config, origin: e.Origin()}
	if e.Edited != nil {
		now.edited = e.Edited.Version
	}
	m, _ := cache.Take(v.ID()).(*memo)
	if m == nil || m.holdsFor != now {
		m = &memo{holdsFor: now}
	}
	m.BeginRead(v.StoredLast())
	return m
}

// giveBack returns m to the cache.
func (m *memo) giveBack(v *state.View) {
	cache, _ := v.Cache().(*message.Cache)
	if cache == nil {
		return
	}
	m.EndRead()
	cache.Keep(v.ID(), m)
	// An edit or a purge since the view was taken found nothing to forget yet.
	if v.Outdated() {
		cache.Forget(v.ID())
	}
}
