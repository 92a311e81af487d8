package chatsim_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

var (
	shortSeeds   = 2 * round
	countedSeeds = 12 * round

	seeds   = flag.Int("seeds", 0, "run this many seeds; beyond those of the table, only a failure without a known cause fails")
	oneSeed = flag.Int("seed", -1, "replay this seed, and print its requests")
	update  = flag.Bool("update", false, "rewrite "+tablePath+" for the seeds that run")
	traces  = flag.Bool("traces", false, "print the requests of every chat that fails, also if the table has it")
)

// maxPrinted bounds the chats whose requests a failed run prints.
const maxPrinted = 5

func TestMain(m *testing.M) {
	suite.CollectLess()
	m.Run()
}

func TestChats(t *testing.T) {
	if *oneSeed >= 0 {
		c := simulate(t, *oneSeed, *oneSeed+1)[0]
		fmt.Println(strings.Join(c.trace, "\n"))
		require.Empty(t, c.failures)
		return
	}
	end := countedSeeds
	switch {
	case *seeds > 0:
		end = *seeds
	case testing.Short():
		end = shortSeeds
	}
	var chats []*chat
	for first := 0; first < end; first += worldSize {
		chats = append(chats, simulate(t, first, min(first+worldSize, end))...)
	}
	found := table{}
	for _, c := range chats {
		found.add(c)
		if *traces && len(c.failures) > 0 {
			fmt.Printf("%s\n\n", strings.Join(c.trace, "\n"))
		}
	}
	known := readTable(t)
	if *update {
		updated := found.between(0, countedSeeds)
		for r, later := range known.between(end, countedSeeds) {
			updated[r] = append(updated[r], later...)
		}
		writeTable(t, updated)
		fmt.Printf("%d chats fail, and %d did\n", len(updated.seeds()), len(known.seeds()))
		fmt.Println("seeds that passed before:", without(updated.seeds(), known.seeds()))
		return
	}
	report(t, chats, regressions(t, known.between(0, end), found))
}

// regressions returns the new seeds in each row whose count has risen, and the unexplained failures
// among the seeds that the table does not count.
func regressions(t *testing.T, known, found table) table {
	worse, counted := table{}, found.between(0, countedSeeds)
	for r, failed := range counted {
		if len(failed) > len(known[r]) {
			worse[r] = without(failed, known[r])
		}
	}
	for r, failed := range found.between(countedSeeds, *seeds) {
		if r.cause == unexplained {
			worse[r] = append(worse[r], failed...)
		}
	}
	for _, r := range known.rows() {
		if len(counted[r]) < len(known[r]) {
			t.Logf("%v has fallen from %d to %d; record that with -update", r, len(known[r]), len(counted[r]))
		}
	}
	return worse
}

func without(seeds, others []int) []int {
	return slices.DeleteFunc(slices.Clone(seeds), func(seed int) bool { return slices.Contains(others, seed) })
}

func report(t *testing.T, chats []*chat, worse table) {
	var printed []int
	for _, r := range worse.rows() {
		t.Errorf("%v has risen, with the seeds %v", r, worse[r])
		if len(printed) < maxPrinted && !slices.Contains(printed, worse[r][0]) {
			printed = append(printed, worse[r][0])
		}
	}
	for _, seed := range printed {
		t.Logf("go test ./feature/gateway/chatsim -v -seed %d\n%s", seed, strings.Join(chats[seed].trace, "\n"))
	}
}
