package cluster

import (
	"errors"
	"math"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard/state"
)

// Tokens of clients that were revoked are in the placement map, which every node has. So a node
// asks no other when it checks a token, and a revocation outlives restarts and the loss of a node.

var (
	// ErrOlder: some node does not know this yet, or its operator wants to be able to go back.
	ErrOlder = errors.New("not all nodes of the cluster support this yet")
	// ErrRevokedFull: place.MaxRevoked tokens are revoked, and have not ended.
	ErrRevokedFull = errors.New(place.RevokedFull.String())
)

// IsRevoked reports whether this node has heard that a token was revoked. It waits for nothing.
func (n *Node) IsRevoked(key [16]byte) bool {
	m := n.member.Load()
	return m != nil && m.machine.picture().IsRevoked(key)
}

// Revoke has all nodes refuse a token until it ends. It returns when that is in the placement
// group's log and this node knows it. Errors: ErrOlder, ErrRevokedFull, ErrUnavailable.
func (n *Node) Revoke(key [16]byte, ends time.Time) error {
	m := n.member.Load()
	if m == nil {
		return ErrUnavailable
	}
	if m.machine.picture().Rules < state.RulesLive {
		return ErrOlder
	}
	err := n.decide(&place.Revoke{Key: key, Ends: seconds(ends), Now: seconds(n.opt.Now())})
	var no *refusedError
	if errors.As(err, &no) {
		return ErrRevokedFull
	}
	for deadline := n.opt.Now().Add(decideWait); err == nil && !n.IsRevoked(key); {
		if !n.opt.Now().Before(deadline) || n.ctx.Err() != nil {
			return ErrUnavailable
		}
		n.pause(nil, retryPause)
	}
	return err
}

// seconds returns a time as the map has it.
func seconds(t time.Time) uint32 { return uint32(min(max(t.Unix(), 0), math.MaxUint32)) }
