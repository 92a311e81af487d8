package store

import (
	"errors"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
)

// A stale tab or a running agent still has the messages of a purged chat, and its next write would create
// the context again. So a write with a history does not create an id that has the receipt of a purge. A
// first question does. The id stays closed to a history while its new context is empty, as after a client's
// getOrCreate, unless a PUT or an import has reopened it. An expiry has no such effect, since a client that
// keeps its messages may continue an expired chat.

var errPurgedID = ErrPurged.New("the context with this id was purged, and nothing was written, since the request has earlier replies or a compaction; " +
	"begin a new chat, or reopen the id with PUT /v1/contexts/{id} and the body {}")

// withHistoryMark keeps a command from creating a purged id, if its write has a history.
func (op *Op) withHistoryMark(cmd []byte, hasHistory bool) []byte {
	if !hasHistory {
		return cmd
	}
	return state.MarkHistory(cmd)
}

// withReopening lets the context of a client's PUT accept a history. A PUT that changes the settings of an
// existing context does not, since an application may send one with every request.
func (op *Op) withReopening(cmd []byte, put *state.Put) []byte {
	if !op.Origin.Reopens || op.Rules < state.RulesWindows { // Fallback for 0.13, whose replicas do not know the clause
		return cmd
	}
	sets := put.HasMetadata || put.MergeMetadata != nil || put.HasBudget || put.HasRatio || put.HasPolicy || put.HasEstimator || put.HasTTL
	if op.stored != nil && (sets || !op.isSuccessor()) {
		return cmd
	}
	return state.Reopen(cmd)
}

// isSuccessor reports whether Prepare has found a context that took the id of a purged one.
func (op *Op) isSuccessor() bool {
	return op.stored != nil && op.stored.Born != 0 && op.Rules >= state.RulesWindows
}

// errMayBeStale makes Append call checkNotStale, which a fast path cannot wait for.
var errMayBeStale = errors.New("the append may bring purged text back")

// checkNotStale returns an error if the parsed append would bring a purged chat or message back.
func (op *Op) checkNotStale(w *Write) error {
	if op.isSuccessor() && op.bringsHistory(w) && op.peekHead() == state.CodeOK && op.View.Last == 0 {
		return op.CheckNotPurged()
	}
	return op.rejectPurgedIDs(op.markedPurgedIDs())
}

// checkRewriteNotStale returns an error if the parsed rewrite would bring a purged message back, as that of a stale
// tab does from the first message that the store lacks.
func (op *Op) checkRewriteNotStale() error {
	if op.stored == nil || len(op.stored.PurgedIDs) == 0 {
		return nil
	}
	var marked []string
	for i := range op.Parser.Len() {
		if len(op.Parser.ID(i)) == 0 {
			continue
		}
		if id := jsonscan.Text(nil, op.Parser.ID(i)); op.stored.HasPurgedID(op.ID, id) {
			marked = append(marked, string(id))
		}
	}
	return op.rejectPurgedIDs(marked)
}

// bringsHistory reports whether the parsed write has a history.
func (op *Op) bringsHistory(w *Write) bool { return !w.Import && op.Parser.HasHistory() }

// CheckNotPurged returns the error that a write with a history would get, for a context that is missing or empty.
func (op *Op) CheckNotPurged() error {
	receipt, err := op.Receipt()
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case receipt.ClosesID:
		return errPurgedID
	}
	return err
}
