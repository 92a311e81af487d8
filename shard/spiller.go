package shard

import (
	"sync"

	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
)

// spiller moves what is older than the tails from memory to history files, and merges those: one file at a time for the
// whole node, so that it costs a bounded share of the disk and the processor. It goes by steps, like the snapshotter.
//
// The messages leave memory only after the file that holds them is durable under its name. Until then they are in
// memory, and behind that in the snapshot or the log: a snapshot that does without them is captured after they left. A crash
// in between brings them back into memory, and they are written a second time.
type spiller struct {
	node  *Node
	queue worklist[*group] // a group is queued at most once (taskSpill)
	background

	mu  sync.Mutex // for what follows, which loops change
	job *spillJob  // under way; nil: none
}

// spillJob is one spill on its way.
type spillJob struct {
	group   *group
	machine *state.Machine
	spill   *state.Spill
	stage   spillStage
}

// spillStage says whose turn it is.
type spillStage uint8

const (
	spillCollecting spillStage = iota // the loop's
	spillCollected                    // the spiller's: write the file
	spillLeaving                      // the loop's
	spillLeft                         // the spiller's: merge files
)

func newSpiller(n *Node) *spiller {
	s := &spiller{node: n}
	s.background.init(n)
	s.queue.init()
	s.queue.clock = n.stats.logged.Load
	return s
}

// maybeSpill queues the group when enough can leave its memory. On the loop.
func (g *group) maybeSpill() {
	n := g.loop.node
	if g.machine != nil && g.machine.SpillBytes() >= n.opt.SpillBytes && g.tasks.begin(taskSpill) {
		n.spills.queue.push(g)
	}
}

func (s *spiller) run() { s.queue.run(s.retrying(s.step), s.stop, s.done) }

// step does the next piece of work. False: there is none now.
func (s *spiller) step() bool {
	s.pause = false
	s.mu.Lock()
	j, stage := s.job, spillCollecting
	if j != nil {
		stage = j.stage
	}
	s.mu.Unlock()
	switch {
	case j == nil:
		g, ok := s.queue.pop()
		if ok {
			s.collect(g)
		}
		return ok
	case stage == spillCollected:
		s.write(j)
		return true
	case stage == spillLeft:
		s.merge(j)
		return true
	}
	return false
}

// set gives the job to whose turn it is now; nil ends it.
func (s *spiller) set(j *spillJob, stage spillStage) {
	s.mu.Lock()
	if s.job = j; j != nil {
		j.stage = stage
	}
	s.mu.Unlock()
	s.queue.signal()
}

// collect has the loop say what can leave memory: nothing while history arrives from another node (tasksApart).
func (s *spiller) collect(g *group) {
	j := &spillJob{group: g}
	s.set(j, spillCollecting)
	g.loop.box.do(func() {
		j.machine = g.machine
		if !s.node.reserve.exclusive.Load() && g.tasks.begin(taskHistory) {
			if j.spill = g.machine.BeginSpill(); j.spill == nil {
				g.tasks.end(taskHistory)
			}
		}
		if j.spill == nil {
			g.tasks.end(taskSpill)
			s.set(nil, 0)
			return
		}
		s.set(j, spillCollected)
	})
}

// write makes the spill a file, and has the loop let go of the messages.
func (s *spiller) write(j *spillJob) {
	g := j.group
	err := s.writeFile(g.id, j.spill)
	s.set(j, spillLeaving)
	g.loop.box.do(func() {
		// A snapshot from the leader may have replaced the machine; then there is nothing left to take away.
		switch {
		case g.machine != j.machine:
		case err == nil:
			g.machine.EndSpill(j.spill)
		default:
			g.machine.AbortSpill(j.spill)
		}
		j.spill, j.machine = nil, nil
		g.tasks.end(taskSpill)
		s.set(j, spillLeft)
	})
	s.failed(g.id, err)
}

func (s *spiller) writeFile(shard uint32, sp *state.Spill) error {
	w, err := s.node.history.Writer(shard)
	if err != nil {
		return err
	}
	archived, all := sp.Archived()
	if all {
		w.Archived(s.node.unixSeconds())
	}
	if err := sp.Each(w.Message); err != nil {
		w.Abort()
		return err
	}
	if err := w.Commit(); err != nil {
		return err
	}
	s.node.stats.trimmed.Add(archived)
	return nil
}

// merge does one merge of the shard's files, and ends the job when there is none to do.
func (s *spiller) merge(j *spillJob) {
	worked, err := s.node.history.Merge(j.group.id)
	if !worked {
		s.set(j, spillLeaving)
		j.group.loop.box.do(func() {
			j.group.tasks.end(taskHistory)
			s.set(nil, 0)
		})
	}
	s.failed(j.group.id, err)
}

// failed counts and tells of what went wrong. It is tried again with the next spill.
func (s *spiller) failed(shard uint32, err error) {
	if err != nil {
		s.pause = true
	}
	s.node.historyFailed(shard, err)
}

// historyFailed counts and tells of an error, if it is one. A sync that failed ends the process:
// nothing that the page cache says can be believed any more.
func (n *Node) historyFailed(shard uint32, err error) {
	if err == nil {
		return
	}
	if history.SyncFailed(err) {
		n.fatal(err)
	}
	n.stats.historyErrors.Add(1)
	n.opt.Logf("history_failed", "shard", shard, "error", err.Error())
}
