package selector

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// A task and its plan are followed by runs that all end without a reply.
func TestTaskOutlastsUnfinishedRuns(t *testing.T) {
	var s cutter
	for ceiling := uint64(400); ceiling < 520; ceiling += 10 {
		script := "user reply"
		for run := range 3 {
			script += " user"
			for step := range 20 {
				script += fmt.Sprintf(" call=c%[1]d result=c%[1]d:50", run*100+step)
				if run == 0 {
					continue // the task is still the previous exchange, which has its own rule
				}
				p, w := emptyPlan(t, script, Options{})
				s.beginCut(p)
				s.choose(w, ceiling)
				require.Subset(t, keptPositions(p), []int{0, 1, 2}, "ceiling %d, run %d, step %d", ceiling, run, step)
			}
		}
	}
}
