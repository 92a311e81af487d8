package chatsim_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/stretchr/testify/require"
)

const tablePath = "testdata/failures.txt"

// row is a kind of failure of a kind of client.
type row struct{ cause, client, mode, check string }

func compareRows(a, b row) int {
	return cmp.Or(cmp.Compare(a.cause, b.cause), cmp.Compare(a.client, b.client), cmp.Compare(a.mode, b.mode), cmp.Compare(a.check, b.check))
}

// table has the seeds that fail, in ascending order.
type table map[row][]int

func (t table) rows() []row { return slices.SortedFunc(maps.Keys(t), compareRows) }

func (t table) add(c *chat) {
	for _, f := range c.failures {
		r := row{f.cause, c.name, c.mode, string(f.check)}
		t[r] = append(t[r], c.seed)
	}
}

// seeds returns those of all rows.
func (t table) seeds() []int {
	all := slices.Concat(slices.Collect(maps.Values(t))...)
	slices.Sort(all)
	return slices.Compact(all)
}

// between returns the part of the table with the seeds from first to before end.
func (t table) between(first, end int) table {
	part := table{}
	for r, seeds := range t {
		for _, seed := range seeds {
			if first <= seed && seed < end {
				part[r] = append(part[r], seed)
			}
		}
	}
	return part
}

// without returns the part of the table that another lacks.
func (t table) without(other table) table {
	part := table{}
	for r, seeds := range t {
		rest := without(seeds, other[r])
		if len(rest) > 0 {
			part[r] = rest
		}
	}
	return part
}

func readTable(t *testing.T) table {
	text, err := os.ReadFile(tablePath)
	require.NoError(t, err)
	known := table{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		require.Greater(t, len(fields), 5, line)
		r := row{fields[0], fields[1], fields[2], fields[3]}
		for _, field := range fields[5:] {
			seed, err := strconv.Atoi(field)
			require.NoError(t, err, line)
			known[r] = append(known[r], seed)
		}
		require.Equal(t, fields[4], fmt.Sprint(len(known[r])), line)
	}
	return known
}

func writeTable(t *testing.T, failures table) {
	var text strings.Builder
	fmt.Fprintf(&text, "# The chats that fail, among the first %d seeds, and later ones without a cause. go test -update writes this file.\n", countedSeeds)
	fmt.Fprintln(&text, "# Columns: cause, client, mode, check, count, seeds.")
	columns := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	previous := ""
	for _, r := range failures.rows() {
		if r.cause != previous {
			fmt.Fprintf(columns, "\n# %s\n", explain(r.cause))
			previous = r.cause
		}
		seeds := strings.Trim(fmt.Sprint(failures[r]), "[]")
		fmt.Fprintf(columns, "%s\t%s\t%s\t%s\t%d\t%s\n", r.cause, r.client, r.mode, r.check, len(failures[r]), seeds)
	}
	require.NoError(t, columns.Flush())
	require.NoError(t, os.WriteFile(tablePath, []byte(text.String()), 0o644))
}

func explain(name string) string {
	index := slices.IndexFunc(causes, func(c cause) bool { return c.name == name })
	if index < 0 {
		return "Faults of later seeds that no cause describes. Replay one with -seed."
	}
	return causes[index].why
}
