package chatsim_test

import (
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

var (
	shortSeeds   = round
	countedSeeds = 12 * round

	seeds   = flag.Int("seeds", 0, "run this many seeds; beyond the counted ones, only failures without a known cause are judged")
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
		updated := found.judged()
		for r, later := range known.between(end, math.MaxInt) {
			updated[r] = append(updated[r], later...)
		}
		writeTable(t, updated)
		fmt.Printf("%d chats fail, and %d did\n", len(updated.seeds()), len(known.seeds()))
		fmt.Println("seeds that passed before:", without(updated.seeds(), known.seeds()))
		return
	}
	worse, fixed := compare(known.between(0, end), found)
	for _, r := range fixed.rows() {
		t.Errorf("%v is listed for the seeds %v, which pass that check; record that with -update", r, fixed[r])
	}
	report(t, chats, worse)
}

// compare returns the failures that are not known, and the known ones that were not found.
func compare(known, found table) (worse, fixed table) {
	return found.judged().without(known), known.without(found)
}

// judged returns the failures that the table must list: all of the counted seeds, and the unexplained ones of
// later seeds.
func (t table) judged() table {
	part := t.between(0, countedSeeds)
	for r, failed := range t.between(countedSeeds, math.MaxInt) {
		if r.cause == unexplained {
			part[r] = append(part[r], failed...)
		}
	}
	return part
}

func TestGateSeesEachSeed(t *testing.T) {
	listed := row{"no-reply", "mixed", auto, string(lost)}
	other := row{"no-reply", "mixed", auto, string(unread)}
	worse, fixed := compare(table{listed: {1, 2}}, table{listed: {1, 3}, other: {1}})
	require.Equal(t, table{listed: {3}, other: {1}}, worse)
	require.Equal(t, table{listed: {2}}, fixed)

	// Of later seeds, each unexplained failure counts.
	later := countedSeeds
	rare := row{unexplained, "mixed", auto, string(lost)}
	worse, fixed = compare(table{rare: {later, later + 1}}, table{rare: {later, later + 2}, listed: {later}})
	require.Equal(t, table{rare: {later + 2}}, worse)
	require.Equal(t, table{rare: {later + 1}}, fixed)
}

// A counted seed needs a cause, and -update must not excuse it.
func TestCountedFailuresAreExplained(t *testing.T) {
	for r, failed := range readTable(t).between(0, countedSeeds) {
		require.NotEqual(t, unexplained, r.cause, "%v: fix the seeds %v, or name their cause in causes_test.go", r, failed)
	}
}

func without(seeds, others []int) []int {
	return slices.DeleteFunc(slices.Clone(seeds), func(seed int) bool { return slices.Contains(others, seed) })
}

func report(t *testing.T, chats []*chat, worse table) {
	var printed []int
	for _, r := range worse.rows() {
		t.Errorf("%v is new for the seeds %v", r, worse[r])
		if len(printed) < maxPrinted && !slices.Contains(printed, worse[r][0]) {
			printed = append(printed, worse[r][0])
		}
	}
	for _, seed := range printed {
		t.Logf("go test ./feature/gateway/chatsim -v -seed %d\n%s", seed, strings.Join(chats[seed].trace, "\n"))
	}
}
