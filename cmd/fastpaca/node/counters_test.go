package node

import (
	"sync"

	"github.com/fastpaca/context-store/tokenize"
)

// The servers of all tests share one counter for each estimator. Building its tables takes most of
// the time of a start, and seconds under the race detector.
func init() {
	var counters sync.Map
	newCounter = func(estimator string) (*tokenize.Counter, error) {
		build := sync.OnceValues(func() (*tokenize.Counter, error) { return tokenize.New(estimator) })
		shared, _ := counters.LoadOrStore(estimator, build)
		return shared.(func() (*tokenize.Counter, error))()
	}
}
