package gateway

import (
	"slices"

	"github.com/fastpaca/context-store/store/edit"
)

// When a hidden message returns, the input of the turn begins with copies of stored messages; see
// turn.Window.Originals.

// withCopyMarks returns the messages of a turn whose write follows the seq last. Those that it stores again
// name their originals.
func (t *pendingTurn) withCopyMarks(messages [][]byte, last uint64) [][]byte {
	if len(t.Originals) == 0 {
		return messages
	}
	messages = slices.Clone(messages)
	for n, original := range t.Originals {
		i := t.firstCopy + n
		if original > 0 {
			messages[i] = edit.MarkCopy(messages[i], last+1+uint64(i), original)
		}
	}
	return messages
}

// dropCopies makes the turn store only its new messages, and returns messages without the copies. The hidden
// message returns with the next request that has it.
func (t *pendingTurn) dropCopies(messages [][]byte) [][]byte {
	if len(t.Originals) == 0 {
		return messages
	}
	end := t.firstCopy + len(t.Originals)
	if t.Record != nil {
		t.Record.DropCopies(t.Originals)
		t.Record.Record.Replaced = nil // it lists the originals, which stay
	}
	t.input = slices.Concat(t.input[:t.firstCopy], t.input[end:])
	t.First += len(t.Originals)
	t.Cut, t.Originals = t.CutWithoutCopies, nil
	return slices.Concat(messages[:t.firstCopy], messages[end:])
}
