package steer

import (
	"slices"
	"time"

	"github.com/fastpaca/context-store/shard"
)

// A leader dates each write, and a later leader expires the context by that date. A clock that is
// behind at the write does the same harm as one that is ahead at the expiry, and handing over the
// leadership would come too late for either. So shards use the time of the majority.

// Time is the result of comparing this node's clock with those of its peers.
type Time struct {
	shard.ClusterTime
	Wrong     bool // this machine's clock is wrong, or may be
	Confirmed bool // a majority has agreed on the time since this node started
}

// reading is a peer's clock at one moment. Like all offsets here, its offset is Unix ms minus this
// node's monotonic time, so it stays valid when this machine's clock jumps.
type reading struct {
	at       time.Duration
	offsetMs int64
}

// clock is the state of the comparison.
type clock struct {
	own       int64 // offset of this node's clock
	cluster   int64 // offset of the time for shards
	checked   bool  // a peer has responded since the start
	confirmed bool  // a majority has agreed since the start
	agreed    bool  // a majority agreed in the last comparison

	unconfirmed lasting
}

func (c *clock) compare(now time.Duration, local Local, peers []*peer) Time {
	if len(peers) == 0 {
		*c = clock{}
	}
	c.own = local.ClockMs - now.Milliseconds()
	if wall := local.WallMs - now.Milliseconds(); c.confirmed && shard.ClocksAgree(wall, c.cluster) {
		c.own = wall // a jump to the agreed time is a correction, and needs no doubt
	}
	offsets := []int64{c.own}
	for _, p := range peers {
		if p.reading != nil {
			offsets = append(offsets, p.reading.offsetMs)
		}
	}
	if len(offsets) > 1 {
		c.vote(offsets)
	}
	if !c.checked {
		return Time{ClusterTime: shard.ClusterTime{Trust: shard.ClockUnchecked}}
	}
	t := Time{ClusterTime: shard.ClusterTime{Ms: c.cluster + now.Milliseconds(), Trust: shard.ClockDisputed}}
	t.Confirmed = c.confirmed
	if c.confirmed {
		t.Wrong = !shard.ClocksAgree(local.WallMs, t.Ms)
	} else {
		// The first peer to respond may be the one with the wrong clock.
		t.Wrong = c.unconfirmed.update(now, true) >= connectWithin
	}
	if c.agreed && !t.Wrong {
		t.Trust = shard.ClockAgreed
	}
	return t
}

// vote looks for a time that most of the clocks agree with. Without one, as when one of three nodes
// is down and the other two differ, the last agreed time keeps running.
func (c *clock) vote(offsets []int64) {
	middle, agreeing := median(offsets), 0
	for _, offset := range offsets {
		if shard.ClocksAgree(offset, middle) {
			agreeing++
		}
	}
	c.checked = true
	c.agreed = 2*agreeing > len(offsets)
	if c.agreed {
		c.cluster, c.confirmed = middle, true
	} else if !c.confirmed {
		c.cluster = slices.Max(offsets) // a date that is too late expires nothing early
	}
}
