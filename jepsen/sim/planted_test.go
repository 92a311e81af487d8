//go:build planted

package sim

import (
	"sync"
	"testing"

	"github.com/fastpaca/context-store/internal/planted"
)

// within is the number of seeds in which each planted bug must be found: several times what it took when the table was
// made (behind each), so that an innocent change of the schedule does not fail the test.
var within = [planted.End]uint64{
	planted.AckBeforeSync:         20,  // 1
	planted.VoteBeforeDurable:     600, // 109
	planted.VoteForgotten:         60,  // 5
	planted.VoteForAnybody:        20,  // 1
	planted.SuffixKept:            20,  // 1
	planted.CommitWithoutLeader:   20,  // 1
	planted.HeartbeatCommits:      20,  // 1
	planted.LeaderCountsUnsynced:  200, // 37
	planted.LearnerCounted:        200, // 18
	planted.ConfWithoutJoint:      120, // 18
	planted.ReadBeforeTermCommit:  100, // 2
	planted.ReadRoundReused:       800, // 37
	planted.ReadWithoutRound:      100, // 1
	planted.SecondIsNoQuorum:      0,   // five voters, split 2 to 3, are rare: raft/planted_test.go
	planted.VoteNotPersisted:      60,  // 5
	planted.SnapshotNotSynced:     40,  // 2
	planted.SnapshotNameNotSynced: 40,  // 2
	planted.HistoryNotSynced:      60,  // 6
	planted.KeysNotInSnapshot:     40,  // 1
	planted.LostAnsweredOK:        40,  // 6
	planted.UnknownAnsweredLost:   20,  // 4
	planted.FollowerUnasked:       20,  // 1
	planted.WitnessOfAnyTerm:      200, // 33
	planted.ApplyTwice:            20,  // 1
	planted.GuardIgnored:          20,  // 1
	planted.EditOfOldView:         40,  // 7
	planted.LogNotErased:          60,  // 3
	planted.ReturnedNotErased:     0,   // in none of several hundred seeds: shard/planted_test.go
	planted.MessageNotErased:      60,  // 8
	planted.ErasedTooSoon:         600, // 105
	planted.IdleNotErased:         60,
	planted.RunNotMarked:          40,  // 3
	planted.ErasedPartReused:      200, // 29
	planted.RunNotErased:          100, // 5
	planted.ReadyWithoutData:      100,
	planted.OldCopyTrusted:        400,
	planted.OwnClockTrusted:       100,
	planted.ReadyWithoutLink:      60,
	planted.CommitOldTerm:         0, // raft's own simulation finds it: raft/planted_test.go
	planted.ConfBeforeTermCommit:  0, // in none of 25,000 seeds; see raft/planted_test.go
	planted.ApplyPanics:           0, // need their name in a command: jepsen/fault_test.go
	planted.ApplyHangs:            0,
}

// canShow reports whether a world has what a rare bug needs. Other worlds are not played.
func (s *swarm) canShow(b planted.Bug) bool {
	switch b {
	case planted.ErasedTooSoon:
		return s.purge > 0 && s.tailKeep > 0
	case planted.ErasedPartReused, planted.RunNotErased:
		return s.purge > 0 && s.parts.from > 0
	case planted.OldCopyTrusted:
		return s.operated
	default:
		return true
	}
}

// TestPlantedBugsAreFound shows that the rig is evidence: each bug, alone, is found. go test -tags planted.
func TestPlantedBugsAreFound(t *testing.T) {
	for b := planted.None + 1; b < planted.End; b++ {
		t.Run(b.String(), func(t *testing.T) {
			limit := within[b]
			if limit == 0 {
				t.Skip("tested in package raft, shard or jepsen")
			}
			planted.Plant(b)
			defer planted.Plant(planted.None)
			seed, err := firstFailure(b, limit)
			if err == nil {
				t.Fatalf("not found in %d seeds", limit)
			}
			t.Logf("seed %d of %d: %.300v", seed, limit, err)
		})
	}
}

// TestNothingPlanted: the tag alone breaks nothing.
func TestNothingPlanted(t *testing.T) {
	if seed, err := firstFailure(planted.None, 10); err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
}

// firstFailure plays seeds 1..n until one fails, and returns the lowest that did.
func firstFailure(b planted.Bug, n uint64) (seed uint64, err error) {
	var mu sync.Mutex
	each(n, func(i uint64) {
		mu.Lock()
		over := err != nil && seed < i+1
		mu.Unlock()
		if over || !draw(Config{Seed: i + 1}).swarm.canShow(b) {
			return
		}
		r := New(Config{Seed: i + 1}).Run()
		mu.Lock()
		defer mu.Unlock()
		if r.Err != nil && (err == nil || i+1 < seed) {
			seed, err = i+1, r.Err
		}
	})
	return seed, err
}
