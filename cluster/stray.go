package cluster

import (
	"errors"

	"github.com/fastpaca/context-store/shard/state"
)

// A stray is a cluster of one whose settings say that it belongs to a larger one. Its operator will
// have to wipe it, so it acknowledges no write. It serves reads, so that its data can be exported,
// and other nodes can still join it.

// ErrStray is the error of a stray for a write to the placement map.
var ErrStray = errors.New("cluster: this node may be a separate store")

// writeCode returns CodeOK if this node may acknowledge a write, and otherwise the result of the write.
func (n *Node) writeCode(m *member) state.Code {
	if m == nil {
		return state.CodeUnavailable
	}
	// This spares each write of a healthy node the look at the map.
	if !n.opt.LacksSeed && seedCheck(n.discovery.seedCheck.Load()) == seedsAgree {
		return state.CodeOK
	}
	switch n.discovery.seedCheckOf(m) {
	case seedsUnchecked:
		return state.CodeUnavailable
	case seedsDisagree, seedsMissing:
		return state.CodeStray
	}
	return state.CodeOK
}
