package gateway

import (
	"slices"

	"github.com/fastpaca/context-store/store/edit"
)

// When a hidden message or an earlier branch returns, the input of the turn has copies of stored messages; see
// turn.Window.Originals and Returned.

// withCopyMarks returns the messages of a turn whose write follows the seq last. Those that it stores again
// name their originals.
func (t *pendingTurn) withCopyMarks(messages [][]byte, last uint64) [][]byte {
	if len(t.Originals)+len(t.Returned) == 0 {
		return messages
	}
	messages = slices.Clone(messages)
	mark := func(first int, originals []uint64) {
		for n, original := range originals {
			i := first + n
			if original > 0 {
				messages[i] = edit.MarkCopy(messages[i], last+1+uint64(i), original)
			}
		}
	}
	mark(t.firstCopy, t.Originals)
	mark(len(t.input)-len(t.Returned), t.Returned)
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
