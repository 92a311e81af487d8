package turn

import (
	"sync"
	"time"

	"github.com/fastpaca/context-store/shard/state"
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

// ForgetTurnBudget removes a context until its next turn.
func (b *Budgets) ForgetTurnBudget(id string) {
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

// TurnsDue returns up to most contexts, with the time of their newest turn.
func (b *Budgets) TurnsDue(most int) (due []state.Due) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, budget := range b.byID {
		if time.Since(budget.at) > budgetLife {
			delete(b.byID, id)
		} else if len(due) < most {
			due = append(due, state.Due{ID: id, UpdatedMs: budget.at.UnixMilli()})
		}
	}
	return due
}
