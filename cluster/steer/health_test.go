package steer

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

const (
	ms   = time.Millisecond
	lost = time.Hour // the round trip of a probe that gets no response
)

// fault says how long a probe takes, and what is wrong on each node. Either may be nil.
type fault struct {
	trip  func(now time.Duration, from, to uint64) time.Duration
	local func(id uint64, local *Local)
}

// nodes is a cluster of Health machines with the ids 1 and up.
type nodes struct {
	now    time.Duration
	pm     place.Map
	health []*Health
	views  []*View
}

func newNodes(count int) *nodes {
	c := &nodes{now: time.Minute, views: make([]*View, count)}
	for i := range uint64(count) {
		c.pm.Nodes = append(c.pm.Nodes, place.Node{ID: i + 1, State: place.Active})
		c.health = append(c.health, &Health{ID: i + 1})
	}
	return c
}

// run returns the last reason for which each node was unfit, as in "[  slow]".
func (c *nodes) run(length time.Duration, f fault) string {
	if f.trip == nil {
		f.trip = func(time.Duration, uint64, uint64) time.Duration { return ms }
	}
	reasons := make([]Reason, len(c.health))
	for end := c.now + length; c.now < end; c.now += 210 * ms {
		for i, h := range c.health {
			local := Local{WallMs: c.now.Milliseconds()}
			if f.local != nil {
				f.local(h.ID, &local)
			}
			local.ClockMs = local.WallMs
			c.views[i] = h.Assess(c.now, &c.pm, func(id uint64) bool { return f.trip(c.now, h.ID, id) != lost }, local)
			if !c.views[i].IsFit(h.ID) {
				reasons[i] = c.views[i].Of(h.ID).Reason
			}
		}
		for _, from := range c.health {
			for _, to := range c.health {
				if trip := f.trip(c.now, from.ID, to.ID); trip == lost {
					from.Failed(c.now, to.ID)
				} else if from != to {
					to.Heard(c.now, from.ID, from.NoteFor(c.now, to.ID))
					from.Responded(c.now, c.now-trip, to.ID, to.NoteFor(c.now, from.ID))
				}
			}
		}
	}
	return fmt.Sprint(reasons)
}

func links(trip time.Duration, match func(a, b uint64) bool) fault {
	return fault{trip: func(_ time.Duration, from, to uint64) time.Duration {
		if match(min(from, to), max(from, to)) {
			return trip
		}
		return ms
	}}
}

// freezes stops the nodes from first on for the beginning of each period.
func freezes(first uint64, length, period time.Duration) fault {
	return fault{trip: func(now time.Duration, _, to uint64) time.Duration {
		if to >= first {
			return max(ms, length-now%period)
		}
		return ms
	}}
}

func memory(percent ...uint8) fault {
	return fault{local: func(id uint64, l *Local) { l.MemoryPercent = percent[id-1] }}
}

func clocks(offsets ...time.Duration) fault {
	return fault{local: func(id uint64, l *Local) { l.WallMs += offsets[id-1].Milliseconds() }}
}

func toThird(_, b uint64) bool { return b == 3 }

func TestVerdicts(t *testing.T) {
	suite.Sequential(t)
	firstPair := func(a, b uint64) bool { return a == 1 && b == 2 }
	oneWay := fault{trip: func(_ time.Duration, from, to uint64) time.Duration {
		if from == 1 && to == 2 {
			return lost
		}
		return ms
	}}
	for name, c := range map[string]struct {
		nodes int
		fault fault
		want  string
	}{
		"a slow node":            {3, links(200*ms, toThird), "[  slow]"},
		"a node in another zone": {3, links(10*ms, toThird), "[  ]"},
		"all are slow":           {3, links(200*ms, func(_, _ uint64) bool { return true }), "[  ]"},
		"one slow link":          {3, links(200*ms, firstPair), "[slow slow ]"},
		"two nodes far away":     {5, links(200*ms, func(a, b uint64) bool { return a <= 3 && b > 3 }), "[   slow slow]"},
		"two equal sites":        {4, links(200*ms, func(a, b uint64) bool { return a <= 2 && b > 2 }), "[   ]"},
		"a throttled node":       {3, freezes(3, 75*ms, 100*ms), "[  slow]"},
		"repeated freezes":       {3, freezes(3, 1500*ms, 9500*ms), "[  freezes]"},
		"short freezes":          {3, freezes(3, 400*ms, 3*time.Second), "[  freezes]"},
		"one freeze":             {3, freezes(3, 2*time.Second, 75*time.Second), "[  ]"},
		"all freeze":             {3, freezes(1, 1500*ms, 9500*ms), "[  ]"},
		"a dead node":            {3, links(lost, toThird), "[  ]"},
		"one broken link":        {5, links(lost, firstPair), "[missing_link missing_link   ]"},
		"a one-way link":         {3, oneWay, "[missing_link missing_link ]"},
		"one link is left":       {5, links(lost, func(a, b uint64) bool { return a > 1 && b == 5 }), "[    missing_link]"},
		"one memory is full":     {3, memory(50, 60, 100), "[  memory_full]"},
		"all memories fill up":   {3, memory(97, 99, 101), "[  ]"},
		"a single node is full":  {1, memory(100), "[]"},
		"a clock is ahead":       {3, clocks(0, time.Hour, 0), "[ wrong_clock ]"},
		"a clock is behind":      {3, clocks(-11*time.Second, 0, 0), "[wrong_clock  ]"},
		"clocks differ a bit":    {3, clocks(-3*time.Second, 0, 3*time.Second), "[  ]"},
	} {
		n := newNodes(c.nodes)
		n.run(10*time.Second, fault{})
		require.Equal(t, c.want, n.run(25*time.Second, c.fault), name)
		require.Equal(t, c.want, n.run(2*time.Minute, c.fault), "%s, later", name)
		n.run(2*time.Minute, fault{})
		for _, view := range n.views {
			require.Empty(t, view.Unfit, "%s, repaired", name)
		}
	}
}

// The round trips are those of three nodes that saturate two cores: 65 ms in the median, 300 ms at
// p99, and worse on each node in turn while it takes snapshots.
func TestBusyClusterMovesNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	busy := fault{trip: func(now time.Duration, _, to uint64) time.Duration {
		mean := 70 * ms
		if uint64(now/(15*time.Second))%6 == to {
			mean *= 2
		}
		return min(time.Duration(rng.ExpFloat64()*float64(mean)), 500*ms)
	}}
	require.Equal(t, "[  ]", newNodes(3).run(20*time.Minute, busy))
}

// Two nodes froze together, so neither stood out. When one of them dies, that stays so.
func TestSharedFreezesAreNotJudgedAgain(t *testing.T) {
	n := newNodes(4)
	n.run(10*time.Second, fault{})
	both := fault{trip: func(now time.Duration, from, to uint64) time.Duration {
		return freezes(3, 1500*ms, 9500*ms).trip(now, from, max(from, to))
	}}
	require.Equal(t, "[   ]", n.run(30*time.Second, both))
	n.run(10*time.Second, fault{})
	require.Equal(t, "[   ]", n.run(time.Minute, links(lost, func(_, b uint64) bool { return b == 4 })))
}

func TestQuietPeriodGrowsWithEachRelapse(t *testing.T) {
	n := newNodes(3)
	relapse := func() float64 {
		n.run(2*time.Second, memory(100, 0, 0))
		repaired := n.now
		for !n.views[0].IsFit(1) {
			n.run(ms, fault{})
		}
		return (n.now - repaired).Seconds()
	}
	for _, seconds := range []float64{10, 20, 40, 80, 160, 320, 600, 600} {
		require.InDelta(t, seconds, relapse(), 1)
	}
	n.run(relapseWithin, fault{})
	require.InDelta(t, 10, relapse(), 1)
}

func TestOrderlyRestartsAreNoFreezes(t *testing.T) {
	for stopping, want := range map[bool]string{true: "[  ]", false: "[  freezes]"} {
		n := newNodes(3)
		for range 3 {
			n.run(time.Second, fault{local: func(id uint64, l *Local) { l.Stopping = stopping && id == 3 }})
			n.run(time.Second, links(lost, toThird))
			n.health[2] = &Health{ID: 3}
		}
		require.Equal(t, want, n.run(3*time.Second, fault{}))
	}
}

func TestTimeWithoutAMajority(t *testing.T) {
	n := newNodes(3)
	n.run(time.Second, links(lost, func(_, _ uint64) bool { return true }))
	require.Equal(t, shard.ClockUnchecked, n.views[0].Time.Trust)
	n.run(time.Second, fault{})
	require.Equal(t, shard.ClockAgreed, n.views[0].Time.Trust)

	f := links(lost, toThird)
	n.run(time.Minute, f)
	require.Equal(t, shard.ClockAgreed, n.views[0].Time.Trust, "two of three are enough")
	f.local = clocks(0, -time.Hour, 0).local
	n.health[1] = &Health{ID: 2}
	require.Equal(t, "[ wrong_clock ]", n.run(time.Minute, f))
	for _, view := range n.views[:2] {
		require.Equal(t, shard.ClockDisputed, view.Time.Trust)
		require.InDelta(t, n.now.Milliseconds(), view.Time.Ms, 500)
	}
}

func TestWrongClockRespondsFirst(t *testing.T) {
	n, f := newNodes(3), links(lost, toThird)
	f.local = clocks(0, time.Hour, 0).local
	n.run(time.Second, f)
	require.Equal(t, "[ wrong_clock ]", n.run(5*time.Second, fault{local: f.local}))
}

func TestNoteOnTheWire(t *testing.T) {
	note := &Note{Fitness{DiskFull, true}, Slow, 99, 0x0102, []uint64{7}, Groups{}, "", nil, DiskReport{}}
	wire := []byte{6, 1, 2, 99, 2, 1, 0, 0, 0, 0, 0, 0, 1, 7, 0, 0, 0, 0, 0, 0, 0}
	note.Groups.Led[1] = 4
	note.Groups.Leaderless = []*shard.Electorate{{Group: 3, Index: 9, Voters: []uint64{5}}}
	wire = append(wire, note.Groups.Led[:]...)
	wire = append(wire, 1, 0, 3, 0, 9, 1, 5, 0)
	note.Zone = "z"
	wire = append(wire, 1, 'z')
	note.DownZones = []place.NodeZone{{ID: 6, Zone: "y"}}
	wire = append(wire, 1, 6, 1, 'y')
	note.Disk = DiskReport{Syncs: 1, Reads: 7}
	wire = append(wire, 1, 7)
	note.Groups.Halted.Add(9)
	halted := make([]byte, 8*len(note.Groups.Halted))
	halted[1] = 2
	wire = append(wire, halted...)
	require.Equal(t, wire, note.Append(nil))
	require.Nil(t, DecodeNote(wire[:len(wire)-1]))
	require.Equal(t, note, DecodeNote(append(wire, "of a later build"...)))
	require.Nil(t, DecodeNote(wire[:len(wire)-1]))
}

func TestLargestNoteFitsAProbe(t *testing.T) {
	note := &Note{Reaches: make([]uint64, place.MaxNodes)}
	ids := []uint64{1 << 60, 1 << 61, 1 << 62}
	for group := range uint32(place.Group + 1) {
		note.Groups.Leaderless = append(note.Groups.Leaderless, &shard.Electorate{Group: group, Voters: ids, Outgoing: ids})
	}
	note.Zone = strings.Repeat("z", 63)
	for range place.MaxNodes {
		note.DownZones = append(note.DownZones, place.NodeZone{ID: ids[0], Zone: note.Zone})
	}
	wire := note.Append(nil)
	require.Less(t, len(wire), 8<<10)
	require.NotEmpty(t, DecodeNote(wire).Groups.Leaderless)
}

func FuzzNote(f *testing.F) {
	f.Add((&Note{Reaches: []uint64{1, 2}}).Append(nil))
	f.Add((&Note{Groups: Groups{Leaderless: []*shard.Electorate{{Voters: []uint64{1}, Outgoing: []uint64{2}}}}}).Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if note := DecodeNote(data); note != nil && len(data) <= downZonesMax {
			require.Equal(t, note, DecodeNote(note.Append(nil)))
		}
	})
}
