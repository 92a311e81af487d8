package httpd

import (
	"encoding/hex"
	"math/rand/v2"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// An owner is checked on a read, and a transfer may be committed between that read and a write. So
// the commands of the write name the owner too (store.Op.Owner), wherever the request has it from: the
// owner header, the metadata of a token, or the settings of a feature's caller.

// ownerParameter is a state.Match in hex. It tells a leader the owner, unless a tie has all of it.
const ownerParameter = "if_owner"

// mayCommit reports whether op may put a command into the log.
func (op *operation) mayCommit() bool { return op.method != fasthttp.MethodGet && !op.writesDraft() }

// ownerPairs returns the metadata that the context of a write must have, on the node that accepted it.
func ownerPairs(w *work) []state.Pair {
	pairs := reachPairs(w)
	if w.ifCallersOwner {
		pairs = append(pairs, w.callersOwner.Pairs()...)
	}
	return pairs
}

// ownerMatch returns the precondition for an owner, or nil without one.
func ownerMatch(pairs []state.Pair) state.Match {
	if len(pairs) == 0 {
		return nil
	}
	salt := rand.Uint64() | 1 // 0 is invalid
	return state.NewMatch(salt, state.AnyStatus, pairs)
}

// appendOwnerMatch begins the query for a leader with ownerParameter, if the request needs it.
func appendOwnerMatch(query []byte, w *work, op *operation) []byte {
	tieHasAll := w.tie.isSet() && w.who.Grant == nil
	if !op.mayCommit() || tieHasAll {
		return query
	}
	match := ownerMatch(ownerPairs(w))
	if match == nil {
		return query
	}
	query = append(query, ownerParameter+"="...)
	return append(hex.AppendEncode(query, match), '&')
}

// requireOwnerInLog sets w.Owner on the node that serves a request. t is its tie.
func requireOwnerInLog(ctx *fasthttp.RequestCtx, w *work, op *operation, t tie) error {
	if !op.mayCommit() {
		return nil
	}
	if !w.forwarded {
		w.Owner = ownerMatch(ownerPairs(w))
		return nil
	}
	text := guardIn(ctx, w, ownerParameter)
	if text == nil {
		w.Owner = ownerMatch(t.owner.Pairs())
		return nil
	}
	match, err := hex.AppendDecode(nil, text)
	if err != nil || !state.Match(match).Valid() {
		return store.ErrInvalidQuery.New(`parameter "` + ownerParameter + `" is for nodes only; leave it out`)
	}
	w.Owner = match
	return nil
}
