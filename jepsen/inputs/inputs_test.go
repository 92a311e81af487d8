package inputs

import (
	"flag"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

var (
	first     = flag.Uint64("first", 1, "the first seed of TestSequences")
	sequences = flag.Uint64("sequences", 40, "the number of seeds of TestSequences")
)

// failuresMax ends a search, since further failures probably have the same cause.
const failuresMax = 5

func TestSequences(t *testing.T) {
	count := *sequences
	if testing.Short() {
		count = 5
	}
	playSequences(t, *first, count)
}

// TestOldFactsOnBothReplicas plays seeds in which a message of an old version was understood only
// by the replica that loaded it from history.
func TestOldFactsOnBothReplicas(t *testing.T) {
	for _, seed := range []uint64{476, 3494} {
		_, err := Play(unusual.Seeded(seed))
		require.NoError(t, err, "seed %d", seed)
	}
}

// playSequences plays count seeds, one per processor at a time.
func playSequences(t *testing.T, from, count uint64) {
	var next, accepted, spilled, failures atomic.Uint64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for n := next.Add(1); n <= count && failures.Load() < failuresMax; n = next.Add(1) {
				seed := from + n - 1
				r, err := Play(unusual.Seeded(seed))
				accepted.Add(uint64(r.Accepted))
				spilled.Add(uint64(min(r.Spilled, 1)))
				if count == 1 {
					t.Log(listRequests(r))
				}
				if err != nil {
					failures.Add(1)
					t.Errorf("%v\ngo test ./jepsen/inputs -run TestSequences -first %d -sequences 1 -v", err, seed)
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%d sequences, %d accepted writes; in %d, messages left memory", count, accepted.Load(), spilled.Load())
	if count >= 100 && !t.Failed() {
		require.Greater(t, accepted.Load(), count*Operations/2, "most requests must be valid")
		require.Positive(t, spilled.Load())
	}
}

func listRequests(r *Run) string {
	var list strings.Builder
	for _, request := range r.Requests {
		fmt.Fprintf(&list, "\n%s", request)
	}
	return list.String()
}

// FuzzSequence lets the fuzzer make the generator's choices.
func FuzzSequence(f *testing.F) {
	for seed := range uint64(4) {
		src := unusual.Seeded(seed)
		choices := make([]byte, 1500)
		for i := range choices {
			choices[i] = byte(src.IntN(256))
		}
		f.Add(choices)
	}
	f.Fuzz(func(t *testing.T, choices []byte) {
		r, err := Play(new(unusual.Bytes(choices)))
		if err != nil {
			t.Fatal(err, listRequests(r))
		}
	})
}

func TestFaultsAreFixed(t *testing.T) {
	for _, fault := range Faults() {
		t.Run(fault.Name, func(t *testing.T) {
			r := NewRun(state.NewestRules)
			for _, request := range fault.Requests {
				replay(t, r, request)
			}
			require.NoError(t, r.Close())
		})
	}
}

func replay(t *testing.T, r *Run, request unusual.Request) {
	if request.Method == "VERSION" {
		return // for the release that had the fault
	}
	status, body := r.Send(request)
	require.NoError(t, r.failed, "%s", request)
	require.Less(t, status, 300, "%s: %s", request, body)
	r.Check("c", "?explain=true")
}
