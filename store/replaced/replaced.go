// Package replaced notices a chat that the gateway replaces in turn after turn. It only leads to a
// warning, and changes nothing that is stored or sent.
//
// In the mode turn.FullHistory, a side request with the chat's id looks like an edit of the first
// question. The next turn then stores the whole history again:
//
//	stored       sent            counts as
//	q1 a1        title           a new start
//	title t      tags            the same start
//	tags t       q1 a1 q2        a return
//
// A user who edits the first question, or switches between its branches, sends the same requests. So
// only a long run of them counts. A side request that resends the history looks like an ordinary turn,
// so a few of those may lie between a return and the next start.
package replaced

import (
	"slices"

	"github.com/fastpaca/context-store/store/turn"
)

// minRun is the number of starts and returns in a row that no user is expected to make. Side requests
// after each reply reach it in the sixth turn.
const minRun = 10

// maxOrdinary is the number of ordinary turns that a run outlasts.
const maxOrdinary = 3

// effect is what a turn does to the stored conversation.
type effect uint8

const (
	continues effect = iota // it keeps the first question
	starts                  // it replaces the conversation with a question
	returns                 // it replaces the conversation with another history
)

// run is the newest turns of a context, all of which have replaced it.
type run struct {
	length int
	newest effect
	// ordinary counts the turns since the newest, which have not replaced the conversation.
	ordinary int
	// lastSeq is that of the context when the newest began.
	lastSeq uint64
}

// afterOrdinaryTurn returns what is left of a run.
func (r run) afterOrdinaryTurn() run {
	// Nobody continues a side request, so that start was a user's.
	if r.newest == starts || r.ordinary == maxOrdinary {
		return run{}
	}
	r.ordinary++
	return r
}

// Watch follows the turns of the contexts that a node leads. The zero value is ready for use by any
// goroutine.
type Watch struct{ runs turn.Memory[run] }

// NoteTurn reports whether the turn that has begun in the context id shows that it keeps being replaced.
func (w *Watch) NoteTurn(id []byte, request *turn.Request, begun *turn.Window) bool {
	willBeStored := !request.ReadOnly && !begun.Busy && begun.Place == turn.Here
	if request.Mode != turn.FullHistory || !willBeStored {
		return false
	}
	key := turn.Key([2]string{string(id), begun.Incarnation})
	before := w.runs.Get(key)
	now := run{length: before.length + 1, newest: effectOf(request, begun), lastSeq: begun.LastSeq}
	switch {
	case now.newest == continues:
		if before.length > 0 {
			w.runs.Put(key, before.afterOrdinaryTurn())
		}
		return false
	case now.lastSeq == before.lastSeq:
		// Nothing was stored since: the gateway has rebuilt the window, or the client retries.
		return false
	case now.newest == returns && before.ordinary > 0:
		// A user has talked in one branch, and switches to another.
		now.length = 1
	case now.newest == starts && before.newest == starts:
		// A user may reword the first question any number of times.
		now.length = before.length
	}
	w.runs.Put(key, now)
	return now.newest == returns && now.length >= minRun
}

func effectOf(request *turn.Request, begun *turn.Window) effect {
	kept, added := request.Input[:begun.First], request.Input[begun.First:]
	switch {
	case begun.Cut == 0 || slices.ContainsFunc(kept, isQuestion):
		return continues
	case slices.ContainsFunc(added, isReply):
		return returns
	}
	return starts
}

// isQuestion is false for a greeting or a system message, which stay when a chat is replaced.
func isQuestion(message []byte) bool {
	print := turn.Fingerprint(message)
	return !print.IsReply() && !print.IsBlank()
}

func isReply(message []byte) bool { return turn.Fingerprint(message).IsReply() }
