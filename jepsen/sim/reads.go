package sim

import (
	"fmt"
	"math/rand/v2"

	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard"
)

// In some worlds, the reads that have a goroutine of their own take time, or hang: probes, and the
// loads of idle contexts for committed entries. Other reads return at once, since nothing here can block.

const (
	hanging = 3600 * second
	// readPoll is how soon a waiting read notices that its disk has healed.
	readPoll = 100 * millisecond
)

// drawReads gives that fault to half of the worlds with idle contexts. It draws from numbers of its
// own, as drawTail does.
func drawReads(seed uint64, s *swarm) {
	if s.parkAfter > 0 && rand.New(rand.NewPCG(seed, 0x4ead)).IntN(2) == 0 {
		s.sickReads = 4 * second
	}
}

// delayRead returns shard.Options.DelayRead.
func (m *machine) delayRead() func(read func()) {
	if m.w.swarm.sickReads == 0 {
		return nil
	}
	return func(read func()) {
		if m.readDelay > 0 {
			m.w.count.SlowReads++
		}
		m.finishRead(m.w.now, read)
	}
}

func (m *machine) finishRead(began int64, read func()) {
	m.in(min(m.readDelay, readPoll)+m.w.rng.Int64N(millisecond), func() {
		if m.w.now < began+m.readDelay {
			m.finishRead(began, read)
			return
		}
		m.guard("read", read)
		m.wake()
	})
}

// disturbReads makes the reads of a machine slow, or hang, for a while.
func (w *World) disturbReads() {
	m := w.any()
	m.readDelay = []int64{300 * millisecond, hanging}[w.rng.IntN(2)]
	w.trace("the reads of %s take %d us", m, m.readDelay)
	w.after(w.between(second, 8*second), func() { m.readDelay = 0 })
}

// checkHangingReads requires that such a node is singled out, and that the others can restart beside it.
func (w *World) checkHangingReads() {
	w.await(timeToRecover, func() string { return w.misjudged(nil) })
	if w.failed != nil {
		return
	}
	members := w.members()
	sick := members[0]
	sick.readDelay = hanging
	sick.node.SetDiskPlan(shard.DiskPlan{Probe: true}) // in place of a request's read
	singledOut := func() string {
		for _, m := range members {
			ready, why := m.ready()
			if m == sick && why != steer.ReadsHang.String() || m != sick && !ready {
				return fmt.Sprintf("the reads of %s hang, and the readiness of %s is %q", sick, m, why)
			}
		}
		for _, g := range w.groups {
			if sick.node.Leads(g.id) {
				return fmt.Sprintf("the reads of %s hang, and it leads %s", sick, g)
			}
		}
		return w.notLed()
	}
	w.await(timeToYield, singledOut)
	for _, m := range members[1:] {
		if w.failed == nil {
			m.shutDown()
			w.await(timeToConverge, singledOut)
		}
	}
	sick.readDelay = 0
	w.await(timeToConverge, w.notReady)
}
