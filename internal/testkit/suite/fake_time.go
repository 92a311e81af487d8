package suite

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// InFakeTime is synctest.Test for code that keeps channels or timers in a sync.Pool.
func InFakeTime(t *testing.T, test func(t *testing.T)) {
	// All timers of a bubble share one context of the race detector, which crashes if two threads
	// run timers at once (runtime.timer.unlockAndRun in Go 1.26). Under -short, one thread saves
	// the CPU that others would spend on waking each other. The full tests keep them all.
	if Race || testing.Short() {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	emptyPools()
	defer emptyPools()
	synctest.Test(t, test)
}

// emptyPools drops the channels and timers in sync.Pools, which must not enter or leave a bubble
// of synctest. A pool keeps its items for two garbage collections.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}
