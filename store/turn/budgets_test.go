package turn

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestIdleContextsLeaveTheBudgets(t *testing.T) {
	var b Budgets
	b.Note("idle", 100, time.Now().Add(-budgetLife-time.Minute))
	b.Note("a", 200, time.Now())
	b.Note("b", 300, time.Now())
	assert.Len(t, b.TurnsDue(1), 1)
	assert.Len(t, b.TurnsDue(3), 2)
	assert.Equal(t, []uint64{0, 200}, []uint64{b.Of("idle"), b.Of("a")})
}

func TestFullBudgetsStillFollowTheirContexts(t *testing.T) {
	var b Budgets
	for i := range maxBudgets + 1 {
		b.Note(fmt.Sprint(i), 100, time.Now())
	}
	b.Note("0", 200, time.Now())
	assert.Equal(t, []uint64{200, 0}, []uint64{b.Of("0"), b.Of(fmt.Sprint(maxBudgets))})
}
