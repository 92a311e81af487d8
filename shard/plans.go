package shard

import "github.com/fastpaca/context-store/internal/message"

// The cache of rendered windows takes at most planCacheMax bytes, and at most 1/planCacheShare of
// the active contexts' part of the memory limit, in which it counts. So do the digests of search
// and the previous requests of the gateway, which each take half as much again.
const (
	planCacheMax   = 512 << 20
	planCacheShare = 8
)

func newPlanCache(n *Node) *message.Cache {
	limit := int64(planCacheMax)
	if n.opt.Memory.Messages() > 0 {
		limit = min(limit, n.opt.Memory.Active()/planCacheShare)
	}
	return message.NewCache(limit, &n.stats.cacheBytes)
}

// Cache returns what reads on this node have derived from messages.
func (n *Node) Cache() *message.Cache { return n.plans }

// shedDigests drops the digests and requests where no eviction makes room for them. A node that evicts
// nothing would otherwise be full sooner, and one with a nearly full index would exceed its limit.
func (n *Node) shedDigests() {
	cannotEvict := n.opt.ParkAfter == 0 && n.memoryShort()
	if cannotEvict || n.memoryUse().cacheExceedsLimit() {
		n.plans.Digests().Clear()
		n.plans.Requests().Clear()
	}
}
