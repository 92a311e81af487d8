package window

import (
	"bytes"
	"fmt"

	"github.com/fastpaca/context-store/shard/state"
)

// InstructionsMark is the field that marks the system messages of a context's first gateway turn.
// The instructions of a later turn take their place.
const InstructionsMark = `"metadata":{"gateway_instructions":true}`

// reserveSteps is the number of sizes that the room for tools and instructions can have. Every
// change of the ceiling moves the cut, so a date in the instructions would defeat the prompt cache.
const reserveSteps = 20

// Turn is what a gateway turn sends to the model beside the conversation.
type Turn struct {
	// Instructions begin the window. They have the form of stored messages.
	Instructions [][]byte
	// Tokens are those of the instructions, the tools and the like, by our count.
	Tokens uint64
}

func (t *Turn) empty() bool { return len(t.Instructions) == 0 && t.Tokens == 0 }

// OverheadError means that the tools and instructions of a turn leave no room for a message.
type OverheadError struct{ Tokens, Budget uint64 }

func (e *OverheadError) Error() string {
	return fmt.Sprintf("the tools and instructions alone have %d tokens, and the budget is %d; "+
		"raise token_budget of the context, or FASTPACA_DEFAULT_TOKEN_BUDGET", e.Tokens, e.Budget)
}

func (w *Window) selectForTurn(r *Request) error {
	budget := w.budget(r)
	w.instructions = r.Turn.Instructions
	if err := w.selected.upTo(budget); err != nil {
		return err
	}
	all, beside := w.besideWindow(&r.Turn)
	if all >= budget {
		return &OverheadError{Tokens: all, Budget: budget}
	}
	if beside > 0 {
		step := max(budget/reserveSteps, 1)
		reserve := min((beside+step-1)/step*step, budget-1)
		if err := w.selected.upTo(budget - reserve); err != nil {
			return err
		}
		// The smaller window may have lost the stored instructions.
		_, beside = w.besideWindow(&r.Turn)
	}
	if needed := w.selected.Used + beside; r.Budget > 0 && needed > budget {
		return &BudgetError{Budget: budget, Needed: needed}
	}
	return nil
}

// besideWindow returns by how many of the provider's tokens a turn exceeds the selected messages,
// and how many of these the window does not count yet.
func (w *Window) besideWindow(t *Turn) (all, uncounted uint64) {
	usage := w.view.Ext.Usage
	// The stored instructions are among the selected messages, but will not be sent.
	all = usage.Scaled(t.Tokens - min(t.Tokens, w.findReplaced()))
	if usage == nil {
		return all, all
	}
	return all, all - min(all, usage.Overhead)
}

// findReplaced finds the stored instructions that those of the turn replace, and returns their
// tokens.
func (w *Window) findReplaced() (tokens uint64) {
	w.replaced = 0
	if len(w.instructions) == 0 {
		return 0
	}
	leading := true
	w.selected.each(func(json []byte) {
		leading = leading && bytes.Contains(json, []byte(InstructionsMark))
		if leading {
			own, _, _ := state.StoredFacts(json)
			tokens += uint64(own)
			w.replaced++
		}
	})
	return tokens
}
