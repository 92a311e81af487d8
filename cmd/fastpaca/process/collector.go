package process

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/fastpaca/context-store/internal/pulse"
	"github.com/fastpaca/context-store/internal/quota"
)

// Nearly all that lives in the heap is message bytes without pointers. They cost a collection nothing to
// keep, but with Go's default of 100 % garbage they would cost memory twice. A fixed lower percentage would
// make a small heap collect all the time. So: garbage may gather up to Plan.Garbage or garbagePercent of
// what lives, whichever is more. Both were chosen by measurement.
const (
	garbagePercent = 20
	percentMax     = 800
)

// gcPercent is the GOGC that allows the garbage described above when live bytes are live.
func gcPercent(plan quota.Plan, live uint64) int {
	if live == 0 {
		return percentMax
	}
	return max(garbagePercent, min(percentMax, int(uint64(plan.Garbage())*100/live)))
}

// tightPercent takes the place of garbagePercent above Plan.Ceiling.
const tightPercent = 10

// softLimit is the GOMEMLIMIT of a node. It stays above the needed bytes, which no collection frees:
// below them the collector would never stop.
func softLimit(plan quota.Plan, needed int64) int64 {
	if plan.Ceiling() == 0 {
		return math.MaxInt64
	}
	return max(plan.Ceiling(), needed+max(plan.Garbage(), needed/100*tightPercent))
}

// heapGauge reads the memory of the runtime.
type heapGauge [5]metrics.Sample

func newHeapGauge() *heapGauge {
	return &heapGauge{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
}

// read returns the live heap, and that with stacks, metadata and fragmentation.
func (g *heapGauge) read() (live uint64, needed int64) {
	metrics.Read(g[:])
	live = g[0].Value.Uint64()
	overhead := g[1].Value.Uint64()
	for _, heap := range g[2:] {
		overhead -= heap.Value.Uint64()
	}
	return live, int64(live + overhead)
}

const (
	// recoveryPercent turns the collector off while the state is rebuilt: most of what is allocated then stays, and
	// buffers are used again, so that there is little to find.
	recoveryPercent = -1
	// recoveryShare of the memory is where the collector works normally even so.
	recoveryShare = 0.7
	// settleTime is how long the collector stays off behind it. A node that has its state still elects itself in all
	// groups; its first collection, of everything, should not compete with that for the processors.
	settleTime = 500 * time.Millisecond
)

// operatorPaces says that the operator has taken the collector into his own hands.
func operatorPaces() bool {
	for _, name := range []string{"GOGC", "GOMEMLIMIT"} {
		if _, set := os.LookupEnv(name); set {
			return true
		}
	}
	return false
}

// CollectForRecovery sets the collector for the time of a recovery. settleTime after done, it collects as usual again, and what
// recovery used beyond the state goes back to the system.
func CollectForRecovery(plan quota.Plan) (done func()) {
	if operatorPaces() {
		return func() {}
	}
	percent := debug.SetGCPercent(recoveryPercent)
	if total := plan.Process(); total > 0 {
		debug.SetMemoryLimit(int64(float64(total) * recoveryShare))
	}
	return func() {
		time.AfterFunc(settleTime, func() {
			debug.SetGCPercent(percent)
			debug.FreeOSMemory()
			// Without a limit, the heap could double before PaceCollector begins.
			_, needed := newHeapGauge().read()
			debug.SetMemoryLimit(softLimit(plan, needed))
		})
	}
}

// paceEvery is how often the pace is looked at.
const paceEvery = 200 * time.Millisecond

// PaceCollector sets GOGC and GOMEMLIMIT from the live heap every paceEvery, unless the operator has set one of them. It begins
// when what CollectForRecovery leaves to do must be done.
// Setting either stops the world for some microseconds, so that small changes are left alone.
func PaceCollector(ctx context.Context, plan quota.Plan) (stop func()) {
	if operatorPaces() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	current := 100 // Go's default
	go func() {
		defer close(done)
		gauge := newHeapGauge()
		limit := int64(math.MaxInt64)
		tick := time.NewTimer(2 * settleTime)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				tick.Reset(pulse.Until(paceEvery))
			case <-ctx.Done():
				debug.SetGCPercent(100)
				debug.SetMemoryLimit(math.MaxInt64)
				return
			}
			live, needed := gauge.read()
			if want := softLimit(plan, needed); max(want-limit, limit-want) > plan.Garbage()/8 {
				debug.SetMemoryLimit(want)
				limit = want
			}
			if want := gcPercent(plan, live); want*5 < current*4 || want*4 > current*5 {
				debug.SetGCPercent(want)
				current = want
			}
		}
	}()
	return func() { cancel(); <-done }
}
