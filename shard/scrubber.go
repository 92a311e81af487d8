package shard

import (
	"errors"
	"io"
	"time"

	"github.com/fastpaca/context-store/internal/pace"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
)

// scrubber reads all snapshots and the whole cold tier now and then, and verifies their checksums.
// So corruption is repaired while the other replicas are intact, also in data that is never read.
type scrubber struct {
	node *Node
	background
	job pace.Job
}

// scrubAfterStart is when the first scrub begins, unless Options.ScrubEvery is shorter.
const scrubAfterStart = 10 * time.Minute

func newScrubber(n *Node) *scrubber {
	s := &scrubber{node: n}
	s.background.init(n)
	return s
}

func (s *scrubber) run() {
	defer close(s.done)
	every := s.node.opt.ScrubEvery
	for pause := min(every, scrubAfterStart); every > 0; {
		s.wait(pause)
		began := time.Now()
		s.job = s.node.pacing.BeginPatient()
		for _, g := range s.node.groups[:state.Shards] {
			if s.shard(g) != nil {
				return
			}
		}
		s.node.stats.scrubs.Add(1)
		pause = every - time.Since(began)
	}
}

// Write counts and paces what the scrub reads.
func (s *scrubber) Write(p []byte) (int, error) { return len(p), s.pace(len(p)) }

func (s *scrubber) pace(bytes int) error {
	s.node.stats.scrubbed.Add(uint64(bytes))
	s.job.Yield()
	select {
	case <-s.stop:
		return ErrClosed
	default:
		return nil
	}
}

// shard scrubs one shard. The cold tier itself tells the healer of what cannot be read. An error
// means that the node is being closed.
func (s *scrubber) shard(g *group) error {
	n := s.node
	defer g.judgeAllNext()
	refs, err := n.liveRecords(g.id, nil, s.job.Yield)
	for try := 1; lostPart(err) != nil && try < openTries; try++ {
		refs, err = n.liveRecords(g.id, nil, s.job.Yield) // a purge may have replaced the snapshot
	}
	if lostPart(err) != nil {
		// The healer has heard of it. The machine knows the records, too.
		_ = g.loop.call(func() { refs = g.machine.ColdRefs() })
	}
	if damage := (*state.SnapshotError)(nil); errors.As(err, &damage) {
		s.found(g, err)
		g.loop.box.do(func() {
			if g.snap.wanted = true; n.opt.FetchRecord != nil && !g.raft.SoleVoter() {
				g.loop.corruptionFound(g, err)
			}
		})
	}
	for _, ref := range refs {
		size, _ := n.idle.Scrub(g.id, ref, s.job.Yield) // the healer knows whether the record is still live
		if err := s.pace(size); err != nil {
			return err
		}
	}
	if t, err := n.history.Transfer(g.id, nil); err == nil { // or else it is being healed
		t.PaceWith(s.job.Yield)
		_, err = io.Copy(s, t)
		_ = t.Close() // only read
		if err != nil && !errors.Is(err, ErrClosed) && !errors.Is(err, history.ErrClosed) && !walfs.UsedUp(err) {
			s.found(g, err)
		}
	}
	return s.pace(0)
}

func (s *scrubber) found(g *group, err error) {
	s.node.stats.historyErrors.Add(1)
	s.node.opt.Logf("scrub_found_corruption", "shard", g.id, "error", err.Error())
}
