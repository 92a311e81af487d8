package window

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// FindQuestion returns the messages of Each, and the index of the newest one for which isQuestion
// holds, or -1. It skips the tool steps that the log knows as such, of which a turn can have thousands.
func (w *Window) FindQuestion(isQuestion func(json []byte) bool) (messages [][]byte, index int) {
	count := w.selected.Messages + len(w.turn.Instructions)
	messages = make([][]byte, 0, count)
	seqs := make([]uint64, 0, count)
	w.each(func(json []byte, seq uint64) {
		messages = append(messages, json)
		seqs = append(seqs, seq)
	}, nil)
	for i, seq := range slices.Backward(seqs) {
		// A message that the window has changed has the seq 0, and so no flags.
		flags := w.view.Slot(seq).Flags
		hasTools := flags&(ring.FlagToolCall|ring.FlagToolResult) != 0
		isStep := hasTools && flags&ring.FlagCurrent != 0 && flags&ring.FlagBegins == 0
		if !isStep && isQuestion(messages[i]) {
			return messages, i
		}
	}
	return messages, -1
}
