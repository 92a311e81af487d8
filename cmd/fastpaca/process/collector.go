package process

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/fastpaca/context-store/internal/pulse"
)

// Nearly all that lives in the heap is message bytes without pointers. They cost a collection nothing to
// keep, but with Go's default of 100 % garbage they would cost memory twice. A fixed lower percentage would
// make a small heap collect all the time. So: garbage may gather up to garbageFloor or garbagePercent of
// what lives, whichever is more. Chosen by measurement: PERF.md, "Memory".
const (
	garbageFloor   = 64 << 20
	garbagePercent = 20
	percentMax     = 800
)

// gcPercent is the GOGC that allows the garbage described above when live bytes are live.
func gcPercent(live uint64) int {
	if live == 0 {
		return percentMax
	}
	return max(garbagePercent, min(percentMax, int(garbageFloor*100/live)))
}

// Messages may take 60% of a node's memory. With buffers, garbage, and the free pages that Go keeps beside
// that garbage, a busy node would pass 90%. So the collector works harder from ceilingPercent on.
const (
	ceilingPercent = 75
	// ceilingLeast is for a low limit of messages, which says little about the memory of the process.
	ceilingLeast = 400 << 20
	// tightPercent takes the place of garbagePercent above the ceiling.
	tightPercent = 10
)

// softLimit is the GOMEMLIMIT of a node with total bytes of memory, 0 if that is unknown. It stays above the
// needed bytes, which no collection frees: below them the collector would never stop.
func softLimit(total, needed int64) int64 {
	if total <= 0 {
		return math.MaxInt64
	}
	return max(total/100*ceilingPercent, ceilingLeast, needed+max(garbageFloor, needed/100*tightPercent))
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
// recovery used beyond the state goes back to the system. total is the memory of the node, 0 if that is unknown.
func CollectForRecovery(total int64) (done func()) {
	if operatorPaces() {
		return func() {}
	}
	percent := debug.SetGCPercent(recoveryPercent)
	limit := debug.SetMemoryLimit(-1)
	if total > 0 {
		debug.SetMemoryLimit(int64(float64(total) * recoveryShare))
	}
	return func() {
		time.AfterFunc(settleTime, func() {
			debug.SetGCPercent(percent)
			debug.SetMemoryLimit(limit)
			debug.FreeOSMemory()
		})
	}
}

// paceEvery is how often the pace is looked at.
const paceEvery = 200 * time.Millisecond

// PaceCollector sets GOGC and GOMEMLIMIT from the live heap every paceEvery, unless the operator has set one of them. It begins
// when what CollectForRecovery leaves to do must be done. total is as there.
// Setting either stops the world for some microseconds, so that small changes are left alone.
func PaceCollector(ctx context.Context, total int64) (stop func()) {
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
			if want := softLimit(total, needed); max(want-limit, limit-want) > garbageFloor/8 {
				debug.SetMemoryLimit(want)
				limit = want
			}
			if want := gcPercent(live); want*5 < current*4 || want*4 > current*5 {
				debug.SetGCPercent(want)
				current = want
			}
		}
	}()
	return func() { cancel(); <-done }
}
