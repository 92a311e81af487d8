package turn

import (
	"slices"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/window"
)

// An SDK's tool loop resends its question and its steps, and leaves the earlier dialogue to the store.
// Such a request must not take the place of the window, or the model would forget that dialogue.

// isLoopAfterDialogue reports whether the request has only the running exchange, and the window that
// was built has earlier questions.
func (t *planner) isLoopAfterDialogue() bool {
	var m message.Message
	isQuestion := func(json []byte) bool { return m.Read(json) == nil && m.IsQuestion() }
	resent := 0
	for resent < len(t.Input) && isQuestion(t.Input[resent]) {
		resent++
	}
	if slices.ContainsFunc(t.Input[resent:], isQuestion) {
		return false
	}
	served := 0
	t.op.Window.Each(func(json []byte) {
		if isQuestion(json) {
			served++
		}
	})
	return served > resent
}

// widenForLoop builds the window again with room for the whole request, if only the built-in
// budget has cut it. That budget bounds what the store adds. The model's limit still applies.
func (t *planner) widenForLoop(r *window.Request) error {
	if !t.hasMoreRoom() {
		return nil
	}
	tokens, _ := t.countOwn(r, noBudget) // messages that cannot be counted get no room
	e := t.op.View.Ext
	// The budget rises in large steps, since each change may move the cut and miss the prompt cache.
	step := max(e.Config.TokenBudget/2, 1)
	r.Budget = e.Config.TokenBudget + e.Usage.Theirs(tokens)/step*step
	return t.buildCalibrated(r)
}
