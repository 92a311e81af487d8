package state

import (
	"encoding/binary"
	"iter"

	"github.com/fastpaca/context-store/internal/wire"
)

// Witness says that a node followed the leader of a term in a shard, at some moment after a request
// had arrived. For that request, it replaces the leader's round of heartbeats (raft/read.go).
type Witness struct {
	Shard      uint32
	Node, Term uint64
}

// Witnesses is a list of them, as it travels between nodes:
//
//	| shard uvarint | node uvarint | term uvarint | ...
type Witnesses []byte

// Append returns the list with w at its end.
func (list Witnesses) Append(w Witness) Witnesses {
	list = binary.AppendUvarint(list, uint64(w.Shard))
	list = binary.AppendUvarint(list, w.Node)
	return binary.AppendUvarint(list, w.Term)
}

// All yields the witnesses up to the first malformed one. A missing witness only costs a round.
func (list Witnesses) All() iter.Seq[Witness] {
	return func(yield func(Witness) bool) {
		r := wire.Reader{Rest: list}
		for len(r.Rest) > 0 {
			shard, node, term := r.Uvarint(), r.Uvarint(), r.Uvarint()
			if r.Bad || shard >= Shards {
				return
			}
			if !yield(Witness{Shard: uint32(shard), Node: node, Term: term}) {
				return
			}
		}
	}
}
