package shard

import (
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// inFakeTime runs a test with the clock of testing/synctest, which jumps to the next timer whenever
// all goroutines wait. Elections and timeouts then take no time, and a slow machine misses none.
//
// The clock stands still while a goroutine is busy or waits for a mutex. So the test must not keep
// up a load, nor block a goroutine that holds a lock.
func inFakeTime(t *testing.T, test func(t *testing.T)) {
	suite.InFakeTime(t, test)
}
