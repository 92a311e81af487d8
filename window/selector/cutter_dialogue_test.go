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
				p, w := emptyPlan(t, script, Options{})
				s.beginCut(p)
				s.choose(w, ceiling)
				require.Subset(t, keptPositions(p), []int{0, 1, 2}, "ceiling %d, run %d, step %d", ceiling, run, step)
			}
		}
	}
}

// The system prompt and the dialogue leave less room for steps than a cut usually drops.
func TestSeveralStepsStayInLittleRoom(t *testing.T) {
	var s cutter
	script := "system:600 user:270 reply user"
	lone := 0
	for step := range 100 {
		script += fmt.Sprintf(" call=c%[1]d:5 result=c%[1]d:5", step)
		p, w := emptyPlan(t, script, Options{})
		s.beginCut(p)
		s.choose(w, 1000)
		if len(keptPositions(p)) <= 6 {
			lone++
		}
	}
	require.Equal(t, 1, lone, "windows with only the newest step")
}
