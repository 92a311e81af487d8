package sim

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fastpaca/context-store/internal/shardcount"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "play only this seed, and say what happens with -v")
	seedsFlag = flag.Uint64("seeds", 4, "play seeds first..first+n-1")
	firstFlag = flag.Uint64("first", 1, "first seed of -seeds")
	nodesFlag = flag.Int("nodes", 0, "founders of the cluster; 0: the seed says")
	loseFlag  = flag.Bool("lose", false, "disks lose what they had synced, in every world; else the seed says")
	oddFlag   = flag.Bool("unusual", false, "with -seed: one more client sends unusual requests")
	opFlag    = flag.Bool("operated", false, "with -seeds: pass over the seeds whose world has no operator")
	lightFlag = flag.Bool("light", false, "fewer and smaller messages, and no idle contexts")
	traceFlag = flag.Bool("trace", false, "with -seed: every frame and step, too")
)

// TestMain lets garbage lie longer: a world lives for a second or less, and has up to a hundred MiB that are alive.
func TestMain(m *testing.M) {
	suite.CollectLess()
	os.Exit(m.Run())
}

// replay is the line that plays a seed again.
func replay(seed uint64) string {
	tags := ""
	if shardcount.Few {
		tags = " -tags fewshards" // the number of shards changes the schedule
	}
	return fmt.Sprintf("go test%s ./jepsen/sim -run 'TestSeed$' -seed=%d -nodes=%d -lose=%t -light=%t -v", tags, seed, *nodesFlag, *loseFlag, *lightFlag)
}

// TestSeed plays one seed aloud: -seed=N.
func TestSeed(t *testing.T) {
	if *seedFlag == 0 {
		t.Skip("-seed=N plays one seed")
	}
	cfg := Config{Seed: *seedFlag, Nodes: *nodesFlag, Lose: *loseFlag, Light: *lightFlag, Unusual: *oddFlag, Verbose: *traceFlag}
	if testing.Verbose() {
		cfg.Log = os.Stdout
	}
	r := New(cfg).Run()
	t.Logf("world: %s\ncounts: %+v\ntrace %016x", r.Swarm, r.Counts, r.Trace)
	if r.Err != nil {
		t.Fatalf("seed %d: %v", cfg.Seed, r.Err)
	}
}

// TestSeeds plays many seeds, one per processor at a time.
func TestSeeds(t *testing.T) {
	if *seedFlag != 0 {
		t.Skip("-seed plays only that one")
	}
	n := *seedsFlag
	if testing.Short() {
		n = 1
	}
	var total Counts
	var mu sync.Mutex
	seeds := chooseSeeds(n)
	each(n, func(i uint64) {
		seed := seeds[i]
		r := New(Config{Seed: seed, Nodes: *nodesFlag, Lose: *loseFlag, Light: *lightFlag}).Run()
		mu.Lock()
		defer mu.Unlock()
		total.Add(&r.Counts)
		if r.Err != nil {
			t.Errorf("seed %d: %v\nreplay: %s", seed, r.Err, replay(seed))
		}
		if i%50 == 49 {
			t.Logf("%d of %d, at seed %d", i+1, n, seed)
		}
	})
	t.Logf("%d seeds: %+v", n, total)
	const seedsOfMakeSim = 100
	if n >= seedsOfMakeSim && !*lightFlag && total.SlowReads == 0 {
		t.Error("no world had a slow read")
	}
	const seedsWithParts = 4
	if n >= seedsWithParts && !*lightFlag && min(total.PartsWritten, total.PartsReused, total.PartsErased) == 0 {
		t.Error("parts of snapshots were not written, reused and erased")
	}
}

// chooseSeeds returns the first n seeds that the flags select.
func chooseSeeds(n uint64) (seeds []uint64) {
	for seed := *firstFlag; uint64(len(seeds)) < n; seed++ {
		if !*opFlag || draw(Config{Seed: seed, Nodes: *nodesFlag}).swarm.operated {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// TestUnusualSeeds plays a fifth as many seeds, with the requests of package unusual.
func TestUnusualSeeds(t *testing.T) {
	var commands atomic.Int64
	each((*seedsFlag+4)/5, func(i uint64) {
		seed := *firstFlag + i
		r := New(Config{Seed: seed, Nodes: *nodesFlag, Lose: *loseFlag, Light: *lightFlag, Unusual: true}).Run()
		commands.Add(int64(r.Counts.Unusual))
		if r.Err != nil {
			t.Errorf("seed %d: %v\nreplay: %s -unusual", seed, r.Err, replay(seed))
		}
	})
	t.Logf("%d unusual commands were committed", commands.Load())
	if *seedsFlag >= 20 && commands.Load() < 100 {
		t.Error("that is too few to show anything")
	}
}

// each calls f for 0..n-1, as many at a time as there are processors.
func each(n uint64, f func(i uint64)) {
	var next atomic.Uint64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for i := next.Add(1) - 1; i < n; i = next.Add(1) - 1 {
				f(i)
			}
		}()
	}
	wg.Wait()
}

// TestSeedsReplay plays seeds twice: without the same trace, a failing seed would be worth nothing.
func TestSeedsReplay(t *testing.T) {
	if testing.Short() {
		t.Skip("it plays six whole worlds")
	}
	each(3, func(i uint64) {
		cfg := Config{Seed: i + 1, Unusual: i == 1}
		a, b := New(cfg).Run(), New(cfg).Run()
		// The check of a history after the run has a limit in real time (historyBudget).
		a.Counts.Histories, b.Counts.Histories = 0, 0
		if a.Trace != b.Trace || a.Counts != b.Counts {
			t.Errorf("seed %d: two runs differ: %016x %+v, %016x %+v", i+1, a.Trace, a.Counts, b.Trace, b.Counts)
		}
	})
}
