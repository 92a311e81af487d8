package shard

import (
	"math"
	"sync/atomic"

	"github.com/fastpaca/context-store/shard/state"
)

// This file keeps a node within the memory limit. From a target on (memory_use.go), the least recently used
// contexts and bodies leave memory, as many as it takes to get below it again. Above the limit writes
// wait for that (held.go). They fail with storage_full only if no memory comes free.

const (
	// shedMax is about how many contexts a loop looks at in one tick: a few hundred microseconds.
	shedMax = 1 << 16
	// horizonSteps: each round moves the horizon by this part of the oldest context's age.
	horizonSteps = 8
	// inUseTicks keeps a context in memory between the steps of one request.
	inUseTicks = 2
)

// memoryUse returns the node's memory as the loops have last counted it. Any goroutine.
func (n *Node) memoryUse() memoryUse {
	cache := n.stats.cacheBytes.Load()
	return memoryUse{
		limit: n.opt.Memory.Messages(), withheld: n.opt.Memory.Withheld(),
		lent:   max(n.lentBytes.Load()-n.opt.Memory.Spare(), 0),
		active: n.stats.activeBytes.Load() + cache, cache: cache,
		index: n.stats.indexBytes.Load() + n.idle.IndexBytes(), countedIndex: n.stats.countedIndexBytes.Load(),
	}
}

// memoryShort reports whether the node is above its target, with the memory that loads need.
func (n *Node) memoryShort() bool { return n.memoryUse().aboveTarget(n.loads.wanted.Load()) }

// memoryFull reports whether the active contexts are above their limit.
func (n *Node) memoryFull() bool { return n.memoryUse().activeFull() }

// IndexFull reports whether writes get storage_full because the node stores too many contexts.
func (n *Node) IndexFull() bool { return n.memoryUse().indexFull() }

// mustShed reports whether more contexts have to leave memory. Above the limit, those that wait for
// a snapshot do not count as gone: the disk may be full.
func (n *Node) mustShed() bool {
	use := n.memoryUse()
	return use.activeFull() || use.aboveTarget(n.loads.wanted.Load()-n.stats.leavingBytes.Load())
}

// watchMemory counts the ticks for which the node has been above its limit without freeing any.
func (n *Node) watchMemory() {
	bytes := n.memoryUse().active
	if before := n.memoryBefore.Swap(bytes); n.memoryFull() && bytes >= before {
		n.memoryStuckTicks.Add(1)
	} else {
		n.memoryStuckTicks.Store(0)
	}
}

// memoryStuck reports whether waiting for memory has been in vain for most of a request's time.
func (n *Node) memoryStuck() bool { return n.memoryStuckTicks.Load() > n.timeoutTicks*3/4 }

// countMemory adds the group's changes to the node's figures. On the loop.
func (g *group) countMemory() {
	if g.machine == nil {
		return
	}
	stats := &g.loop.node.stats
	counted := g.machine.CountedIndexBytes()
	recount(&stats.activeBytes, &g.activeBytes, g.machine.Bytes()-counted)
	recount(&stats.countedIndexBytes, &g.countedIndexBytes, counted)
	recount(&stats.indexBytes, &g.indexBytes, g.machine.IndexBytes())
	if now, _ := g.machine.Waiting(); g.leavingBytes != now {
		stats.leavingBytes.Add(now - g.leavingBytes)
		g.leavingBytes = now
	}
}

// recount sets a group's part of a total of the node.
func recount(total, part *atomic.Int64, now int64) {
	if part.Load() != now {
		total.Add(now - part.Swap(now))
	}
}

// residentNow is the memory that counts against the ceiling of loads. It includes the changes that the loops
// count at their next tick, such as loads that have just ended. Any goroutine.
func (n *Node) residentNow() int64 {
	var uncounted int64
	for _, g := range n.groups[:state.Shards] {
		m := g.live.Load()
		uncounted += m.Bytes() - m.CountedIndexBytes() - g.activeBytes.Load()
	}
	use := n.memoryUse()
	// The index counts by the ceiling's percentage, so that loads may fill that percentage of the room.
	index := (use.limit - use.room()) * loadCeiling / 100
	return index + use.active + max(uncounted, 0)
}

// shedding is a loop's walk over its groups for contexts to evict. Times are those of Node.ticked.
type shedding struct {
	next    int    // index of the group
	horizon uint32 // of this round: contexts that were last used before it leave
	oldest  uint32 // use that this round has seen among the others
}

// shed evicts the least recently used contexts while memory is short. Once a tick.
func (l *loop) shed() {
	n, s := l.node, &l.shedding
	n.shedDigests()
	if n.opt.ParkAfter == 0 {
		return
	}
	looks := 0
	for range l.groups {
		if looks >= shedMax || !n.mustShed() {
			return
		}
		if s.next == 0 {
			s.horizon, s.oldest = n.nextHorizon(), math.MaxUint32
		}
		if g := l.groups[s.next]; g.machine != nil {
			s.oldest = min(s.oldest, g.machine.SweepAll(s.horizon))
			looks += g.machine.Len()
			g.countMemory()
		}
		s.next = (s.next + 1) % len(l.groups)
		if s.next == 0 {
			l.oldestUse.Store(min(s.oldest, n.ticked.Load()))
		}
	}
}

// nextHorizon returns a time shortly after the oldest use of any context in memory.
func (n *Node) nextHorizon() uint32 {
	now := n.ticked.Load()
	oldest := now
	for _, l := range n.loops {
		oldest = min(oldest, l.oldestUse.Load())
	}
	return min(oldest+1+(now-oldest)/horizonSteps, now-min(now, inUseTicks))
}
