package shard

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// inFakeTime runs a test with the clock of testing/synctest, which jumps to the next timer whenever
// all goroutines wait. Elections and timeouts then take no time, and a slow machine misses none.
//
// The clock stands still while a goroutine is busy or waits for a mutex. So the test must not keep
// up a load, nor block a goroutine that holds a lock.
func inFakeTime(t *testing.T, test func(t *testing.T)) {
	emptyPools()
	defer emptyPools()
	synctest.Test(t, test)
}

// emptyPools drops the channels and timers in sync.Pools, which must not enter or leave a bubble of
// synctest. A pool keeps its items for two garbage collections.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}
