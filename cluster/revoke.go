package cluster

import (
	"errors"
	"math"
	"sync"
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
	// ErrRevokedShare means that a tenant has used its share of place.MaxRevoked.
	ErrRevokedShare = errors.New("the revoked tokens of this prefix fill its share of the list")
	// ErrRevokeBusy means that a tenant has maxRevoking revocations in flight.
	ErrRevokeBusy = errors.New("this prefix has too many revocations in flight, and nothing was done")
)

// IsRevoked reports whether this node has heard that a token was revoked. It waits for nothing.
func (n *Node) IsRevoked(key [16]byte) bool {
	m := n.member.Load()
	return m != nil && m.machine.picture().IsRevoked(key)
}

// Revoke has all nodes refuse a token until it ends. It returns when that is in the placement
// group's log and this node knows it. Errors: ErrOlder, ErrRevokedFull, ErrStray, ErrUnavailable.
func (n *Node) Revoke(key [16]byte, ends time.Time) error {
	m := n.member.Load()
	switch n.writeCode(m) {
	case state.CodeUnavailable:
		return ErrUnavailable
	case state.CodeStray:
		return ErrStray
	}
	if m.machine.picture().Rules < n.opt.servedRules() {
		return ErrOlder
	}
	// The command forgets the tokens that have expired by its time. Without a time it forgets none.
	cmd := &place.Revoke{Key: key, Ends: seconds(ends)}
	if now, reliable := n.clusterTime(); reliable {
		cmd.Now = seconds(now)
	}
	err := n.decide(cmd)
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

// maxRevoking bounds the revocations of one tenant in flight on a node. Other nodes cannot count
// those, so it also bounds by how much a tenant can exceed its share.
const maxRevoking = 64

// revoking counts the revocations in flight by tenant.
type revoking struct {
	mu       sync.Mutex
	byTenant map[string]int
}

// add changes the count of a tenant, and returns the new one.
func (r *revoking) add(tenant string, delta int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byTenant == nil {
		r.byTenant = map[string]int{}
	}
	n := r.byTenant[tenant] + delta
	r.byTenant[tenant] = n
	if n == 0 {
		delete(r.byTenant, tenant)
	}
	return n
}

// RevokeFor is Revoke for one of so many tenants, or for the operator if tenant is empty. The list
// is divided equally, with one more share that is left to the operator. Errors: those of Revoke,
// ErrRevokedShare and ErrRevokeBusy.
func (n *Node) RevokeFor(tenant string, tenants int, key [16]byte, ends time.Time) error {
	m := n.member.Load()
	if tenant == "" || m == nil || m.machine.picture().Rules < n.opt.servedRules() {
		return n.Revoke(key, ends)
	}
	inFlight := n.revoking.add(tenant, 1)
	defer n.revoking.add(tenant, -1)
	if inFlight > maxRevoking {
		return ErrRevokeBusy
	}
	key = place.TenantKey(key, tenant)
	share := max(place.MaxRevoked/(tenants+1), 1)
	if m.machine.picture().RevokedBeside(key, seconds(n.Now()))+inFlight > share {
		return ErrRevokedShare
	}
	return n.Revoke(key, ends)
}

// seconds returns a time as the map has it.
func seconds(t time.Time) uint32 { return uint32(min(max(t.Unix(), 0), math.MaxUint32)) }
