package kinds

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/testkit/kinds"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
	"github.com/fastpaca/context-store/internal/testkit/promptcache"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

var seed = flag.Uint64("seed", 1, "selects the texts of the chats")

// row has the figures of one chat.
type row struct {
	way, kind string
	budget    int
	messages  int
	calls     int
	fullest   []int // the tokens of the largest request in each leg
	emptiest  int   // the tokens of the smallest request since the chat has outgrown the budget
	bill      promptcache.Bill
	cost      cost
	faults    map[kinds.Rule]string // the first violation of each rule
}

// columns are those of the table. For a new one, add a field to row, and set it in chat.play or chat.serve.
var columns = []struct {
	title string
	value func(*row) string
}{
	{"way", func(r *row) string { return r.way }},
	{"kind", func(r *row) string { return r.kind }},
	{"messages", func(r *row) string { return fmt.Sprint(r.messages) }},
	{"calls", func(r *row) string { return fmt.Sprint(r.calls) }},
	{"fullest", func(r *row) string { return r.percents(r.fullest...) }},
	{"emptiest", func(r *row) string { return r.percents(r.emptiest) }},
	{"bill", func(r *row) string { return fmt.Sprintf("%.0f%%", 100*r.bill.Billed/float64(r.bill.Input)) }},
	{"peak", func(r *row) string { return r.cost.String() }},
	{"faults", (*row).faultNames},
}

const legend = `fullest, emptiest: a request in percent of the budget, by the provider's count; one figure for each provider in turn.
bill: the price of the text in consecutive calls, in percent of that without a prompt cache. Only the coding agent's includes cuts, and only TestSample has pauses.
peak: the most memory of the node during a turn, with that of the way's earlier chats, and the most CPU of a turn with all its calls.`

func (r *row) percents(tokens ...int) string {
	var all []string
	for _, n := range tokens {
		all = append(all, fmt.Sprintf("%.1f", 100*float64(n)/float64(r.budget)))
	}
	return strings.Join(all, " ")
}

func (r *row) faultNames() string {
	var names []string
	for _, rule := range slices.Sorted(maps.Keys(r.faults)) {
		names = append(names, string(rule))
	}
	return strings.Join(names, ", ")
}

// table collects rows, and prints them when the test ends.
type table struct{ rows []*row }

func newTable(t *testing.T) *table {
	tb := &table{}
	t.Cleanup(func() { fmt.Fprintf(t.Output(), "seed %d\n%s%s\n", *seed, tb, legend) })
	return tb
}

func (tb *table) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, c := range columns {
		fmt.Fprint(w, c.title, "\t")
	}
	fmt.Fprintln(w)
	for _, r := range tb.rows {
		for _, c := range columns {
			fmt.Fprint(w, c.value(r), "\t")
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush() // a Builder cannot fail
	return text.String()
}

// add records a row, and fails the test for each of its faults.
func (tb *table) add(t *testing.T, r *row) {
	t.Helper()
	tb.rows = append(tb.rows, r)
	for _, rule := range slices.Sorted(maps.Keys(r.faults)) {
		t.Errorf("%s, %s: %s: %s", r.way, r.kind, rule, r.faults[rule])
	}
}

// providerSetting matches the only settings that the binary gets: the addresses and keys of the providers.
var providerSetting = regexp.MustCompile(`^FASTPACA_(OPENAI|ANTHROPIC)_`)

// TestTable runs every kind through every way, against the binary.
func TestTable(t *testing.T) {
	suite.Need(t, suite.SDK)
	tb := newTable(t)
	for _, w := range slices.Concat(formatWays, gatewayWays, adapterWays, exampleWays) {
		t.Run(w.name, func(t *testing.T) {
			server := script.NewServer(t)
			var providerURL string
			rig := testnode.Attach(t, server.URLs, func(settings map[string]string, _ ...int) error {
				providerURL = settings["FASTPACA_ANTHROPIC_BASE_URL"]
				maps.DeleteFunc(settings, func(name, _ string) bool { return !providerSetting.MatchString(name) })
				return server.Start(settings)
			}, nil)
			s := newSite(t, rig, providerURL)
			s.pid = server.PID(0)
			app := w.start(t, s)
			for _, kind := range w.kinds {
				t.Run(kind.Name, func(t *testing.T) { tb.add(t, newChat(t, s, w, app, kind).play()) })
			}
		})
	}
}

// TestSample runs a few rows of the table, with only Go. It has fake time, so its chats also have their pauses.
func TestSample(t *testing.T) {
	tb := newTable(t)
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		node := testnode.New(t, network, 1, nil)
		s := newSite(t, &node.Rig, node.ProviderURL)
		s.pause = func(pause time.Duration) {
			require.NoError(t, node.Stop()) // even fake time costs a running node CPU
			time.Sleep(pause)
			node.Start(nil)
		}
		type cell struct {
			way  way
			kind kinds.Kind
		}
		cells := []cell{
			{formatWay(kinds.Chat), kinds.Group},
			{formatWay(kinds.Responses), kinds.Fallback},
			{gatewayWay(kinds.Messages), kinds.Support},
		}
		if !testing.Short() {
			cells = append(cells, cell{formatWay(kinds.Messages), kinds.Year}, cell{gatewayWay(kinds.Messages), kinds.Year})
		}
		for _, c := range cells {
			tb.add(t, newChat(t, s, c.way, c.way.start(t, s), c.kind).play())
		}
	})
}
