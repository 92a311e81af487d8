package httpd

import (
	"time"

	"github.com/fastpaca/context-store/internal/ops"
)

// turnPhase is a step of a turn. Appends and window reads that come alone have their phases too,
// except on the fast path, which reads the clock as rarely as it can.
type turnPhase uint8

const (
	phasePrepare turnPhase = iota // loading an idle context, parsing, counting tokens
	phaseCommit                   // the shard's queue, the sync on a quorum, Apply
	phaseSelect                   // choosing the messages of the window, with recall
	phaseRender
	phaseBegin // turn.Leader.Begin, in which the gateway prepares and selects
)

var phaseNames = [...]string{"prepare", "commit", "select", "render", "gateway_begin"}

// phaseTimes has a histogram for each phase.
type phaseTimes [len(phaseNames)]*ops.Histogram

func newPhaseTimes() (p phaseTimes) {
	for i := range p {
		p[i] = ops.NewHistogram(float64(time.Second), durationBounds()...)
	}
	return p
}

func (p *phaseTimes) observe(phase turnPhase, took time.Duration) { p[phase].Observe(int64(took)) }

func (p *phaseTimes) write(w *ops.MetricsWriter) {
	for i, h := range p {
		w.Observed(`fastpaca_turn_phase_duration_seconds{phase="`+phaseNames[i]+`"}`,
			"Duration of each phase of a turn, on the node that runs it. Appends without parameters are not included.", h)
	}
}
