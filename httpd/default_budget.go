package httpd

import (
	"hash/maphash"
	"sync"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
)

// maxCutWarnings bounds the contexts that a process warns about. An application that forgets the
// budget forgets it in all of its contexts, so further lines would say nothing new.
const maxCutWarnings = 100

// cutWarnings remembers the contexts about which one warning has been logged.
type cutWarnings struct {
	mu     sync.RWMutex
	hashes map[uint64]struct{} // not ids, which a purge would have to remove
}

var cutSeed = maphash.MakeSeed()

// add reports whether id is new, and there is room for it.
func (c *cutWarnings) add(id []byte) bool {
	hash := maphash.Bytes(cutSeed, id)
	isDue := func() bool {
		_, known := c.hashes[hash]
		return !known && len(c.hashes) < maxCutWarnings
	}
	c.mu.RLock()
	due := isDue()
	c.mu.RUnlock()
	if !due {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !isDue() {
		return false
	}
	if c.hashes == nil {
		c.hashes = map[uint64]struct{}{}
	}
	c.hashes[hash] = struct{}{}
	return true
}

// warnOfDefaultBudget logs the first window of a context that lacks messages because nobody has
// chosen a budget. Contexts do not record that choice, so one that asks for exactly the built-in
// budget is reported, too.
func (s *Server) warnOfDefaultBudget(w *work, r *window.Request) {
	if w.view.Ext.Config.TokenBudget != state.DefaultTokenBudget || r.Budget > 0 || r.Whole || r.Claim {
		return
	}
	// With another default, the context must have asked for this budget.
	if s.cfg.Defaults != nil && s.cfg.Defaults.TokenBudget != state.DefaultTokenBudget {
		return
	}
	if !w.window.IsCut() || !s.cutWarnings.add(w.id) {
		return
	}
	s.log.Line(ops.LevelWarn, "default_budget_cut").Bytes("context_id", w.id).Uint("token_budget", state.DefaultTokenBudget).
		Send(`the model does not get all messages of a context that has the default budget; PUT the context with ` +
			`{"token_budget":100000,"policy":{"strategy":"budget"}}, or set FASTPACA_DEFAULT_TOKEN_BUDGET and FASTPACA_DEFAULT_POLICY for new ones`)
}

// warnOfSlidingWindow logs the first window of a context whose start moves with each message. The
// default policy does that in long chats, and the provider then charges the full price for every
// request.
func (s *Server) warnOfSlidingWindow(w *work) {
	if !w.window.Slides() || !s.slideWarnings.add(w.id) {
		return
	}
	policy := &w.view.Ext.Config.Policy
	s.log.Line(ops.LevelWarn, "window_slides").Bytes("context_id", w.id).Str("policy", policy.Name()).Uint("limit", uint64(policy.Limit)).
		Send(`the policy drops the oldest message with each new one, so the provider's prompt cache never holds; ` +
			`PUT the context with {"policy":"budget"}, or set FASTPACA_DEFAULT_POLICY=budget for new ones`)
}
