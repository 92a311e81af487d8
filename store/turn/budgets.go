package turn

import (
	"sync"
	"time"
)

const (
	// maxBudgets bounds the contexts in Budgets. Past it, a summary waits for a later turn.
	maxBudgets = 10_000
	// budgetLife is how long after its last turn a context stays in Budgets.
	budgetLife = 10 * time.Minute
)

// Budgets lists the contexts that need a summary although they are below their own trigger, because
// their turns have less room than token_budget: the model's limit, tools or a header take some. The
// zero value is ready for use by any goroutine.
type Budgets struct {
	mu   sync.Mutex
	byID map[string]turnBudget
}

type turnBudget struct {
	tokens uint64
	at     time.Time
}

// Note records the room of a context's newest turn.
func (b *Budgets) Note(id string, tokens uint64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byID == nil {
		b.byID = map[string]turnBudget{}
	}
	if _, known := b.byID[id]; known || len(b.byID) < maxBudgets {
		b.byID[id] = turnBudget{tokens, now}
	}
}

// Forget removes a context that needs no summary.
func (b *Budgets) Forget(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.byID, id)
}

// Of returns what Note has recorded, or 0.
func (b *Budgets) Of(id string) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byID[id].tokens
}

// Each calls visit with up to most contexts, and the time of their newest turn.
func (b *Budgets) Each(most int, now time.Time, visit func(id string, at time.Time)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, budget := range b.byID {
		if now.Sub(budget.at) > budgetLife {
			delete(b.byID, id)
		} else if most > 0 {
			visit(id, budget.at)
			most--
		}
	}
}
