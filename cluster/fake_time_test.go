package cluster

import (
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/memnet"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// inFakeTime runs a test with the clock of testing/synctest, which jumps to the next timer
// whenever all goroutines wait. Elections and timeouts then take no time, and a slow machine
// misses none. The rig's network is in memory, since a goroutine that reads a socket does not
// count as waiting. Its files are real: the clock stands still during a system call.
//
// The clock also stands still while a goroutine is busy or waits for a mutex. So the test must not
// keep up a load, nor block a goroutine that holds a lock.
func inFakeTime(t *testing.T, test func(t *testing.T, r *rig)) {
	suite.InFakeTime(t, func(t *testing.T) {
		test(t, newRigOn(t, memnet.New()))
	})
}
