package cluster

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// TestMain fails the run if a test leaves a goroutine behind: nodes end all of theirs in Close.
func TestMain(m *testing.M) {
	suite.CollectLess()
	before := runtime.NumGoroutine()
	code := m.Run()
	if code == 0 {
		code = leaked(before)
	}
	os.Exit(code)
}

func leaked(before int) int {
	for range 6000 { // a minute
		if runtime.NumGoroutine() <= before {
			return 0
		}
		time.Sleep(10 * time.Millisecond)
	}
	stacks := make([]byte, 1<<20)
	fmt.Fprintf(os.Stderr, "goroutines left behind:\n%s\n", stacks[:runtime.Stack(stacks, true)])
	return 1
}
