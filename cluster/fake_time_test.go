package cluster

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// inFakeTime runs a test with the clock of testing/synctest, which jumps to the next timer whenever
// all goroutines wait. Elections and timeouts then take no time, and a slow machine misses none.
// The rig's network is in memory, since a goroutine that reads a socket does not count as waiting.
// Its files are real: the clock stands still during a system call.
//
// The clock also stands still while a goroutine is busy or waits for a mutex. So the test must not
// keep up a load, nor block a goroutine that holds a lock.
func inFakeTime(t *testing.T, test func(t *testing.T, r *rig)) {
	emptyPools()
	defer emptyPools()
	synctest.Test(t, func(t *testing.T) {
		test(t, newRigOn(t, &memoryNetwork{listeners: map[string]*memoryListener{}}))
	})
}

// emptyPools drops the channels and timers in sync.Pools, which must not enter or leave a bubble of
// synctest. A pool keeps its items for two garbage collections.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}
