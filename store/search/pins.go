package search

import (
	"crypto/sha256"

	"github.com/zeebo/xxh3"

	"github.com/fastpaca/context-store/shard/state"
)

// A quotation must not change while the model works on one user message: the model would lose
// facts in the middle of its task, and Claude signs its thinking together with everything before
// it. Selecting it again is not enough, because a cut changes which messages are outside the
// window, and any edit or deletion in the scope changes the scores. So the leader of a context
// remembers which messages it has quoted. It keeps no text: each read fetches the messages again,
// which is how removed and purged ones disappear.

// recallPinBytes bounds the memory for pins. At 50 quoted messages each, it holds those of the
// 10,000 most recently read contexts or more. A small node scales it.
const recallPinBytes = 48 << 20

// pinKey is a hash of a context's id, the leader's term, and the parameters and rights of a recall.
type pinKey [sha256.Size]byte

// recallPin is the selection for one user message.
type recallPin struct {
	seq      uint64 // of the user message; 0 if it is part of a summary
	ms       int64  // when that was written, which tells it from one of a recreated context
	selected []pinnedMessage
	terms    []int     // of a long question: the indexes of the terms that stand for it
	previous [2]uint64 // the seqs of the exchange before it
	partial  bool      // Found.Partial of the scan that made the selection

	served xxh3.Uint128 // hash of the last window served, up to the user message
	// staleThrough is the last seq whose thinking may be signed with another quotation.
	staleThrough uint64
}

// pinnedMessage identifies a quoted message. They are listed best first.
type pinnedMessage struct {
	context string
	seq     uint64
	ms      int64
	number  int // fulltext.Doc.Number
}

// isFor reports whether p is the selection for a stored user message.
func (p *recallPin) isFor(question []byte) bool {
	_, ms, _ := state.StoredFacts(question)
	return p.seq == seqOf(question) && p.ms == ms
}

// record notes the hash of a window of v. If that may differ from the last one, all thinking so far
// is stale.
func (p *recallPin) record(v *state.View, served xxh3.Uint128, differs bool) {
	edits := v.Ext.Edits
	// A reply that grows under one id gets a new seq with each step, and keeps its old thinking.
	if _, live := edits.Place(p.staleThrough); differs || p.staleThrough > 0 && !live {
		p.staleThrough = edits.Shown(edits.Down(v.Last))
	}
	p.served = served
}

func (p *recallPin) bytes() int {
	const pinBytes, messageBytes, termBytes = 280, 48, 8
	n := pinBytes + termBytes*len(p.terms)
	for _, m := range p.selected {
		n += messageBytes + len(m.context)
	}
	return n
}
