package suite

import "runtime/debug"

// CollectLess makes the garbage collector of this process run less often. The TestMain of a
// package calls it if its tests allocate much and keep little: with Go's default, they spend up
// to half of their time on collecting a heap of a few MiB. GOGC in the environment would also
// reach the servers that tests start, and turn off their own pacing.
func CollectLess() {
	if Race {
		return // the detector's own memory grows with the heap, to several GiB
	}
	debug.SetGCPercent(400)
	// Near this limit the collector works as usual: a machine may have little memory.
	debug.SetMemoryLimit(1 << 30)
}
