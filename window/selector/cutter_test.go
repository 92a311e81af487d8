package selector

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutter(t *testing.T) {
	const (
		summarized = "system user reply summary user reply user call=a result=a call=b result=b"
		loop       = "user call=a result=a call=b result=b call=c result=c"
		compacted  = "system user reply compaction user reply user"
	)
	var s cutter // used again, as by reads
	for _, c := range []struct {
		name, script string
		settings     Retention
		ceiling      uint64
		want         string // seqs; 0 is the summary
		needed       uint64
	}{
		{name: "no ceiling", script: loop, want: "1 2 3 4 5 6 7"},
		{name: "all fits", script: summarized, ceiling: 90, want: "1 0 4 5 6 7 8 9 10"},
		{name: "a paste displaces the summary", script: "user reply summary user:50 reply user", ceiling: 70, want: "3 4 5"},
		{name: "older steps do not", script: summarized, ceiling: 80, want: "1 0 4 5 6 9 10"},
		{name: "older steps go before the previous reply", script: summarized, ceiling: 60, want: "1 0 5 6 9 10"},
		{name: "then that reply", script: summarized, ceiling: 50, want: "1 0 6 9 10"},
		{name: "then the summary", script: summarized, ceiling: 49, want: "1 6 9 10"},
		{name: "the rest always stays", script: summarized, ceiling: 39, want: "1 6 9 10", needed: 40},
		{name: "one step is enough", script: loop, ceiling: 60, want: "1 4 5 6 7"},
		{name: "a step goes whole", script: loop, ceiling: 49, want: "1 6 7"},
		{name: "parallel calls are one step", script: "user call=a,b result=a result=b", ceiling: 30, want: "1 2 3 4", needed: 40},
		{name: "steps go before their question and reply", script: "user call=a result=a:500 reply user", ceiling: 100, want: "1 4 5"},
		{name: "the reply to a paste stays", script: "user:500 reply user", ceiling: 100, want: "2 3"},
		{name: "the dialogue outlasts a paste above the ceiling", script: "user reply user:500 reply user reply user", ceiling: 100, want: "1 2 5 6 7"},
		{name: "and such a reply", script: "user reply user reply:500 user", ceiling: 100, want: "1 2 3 5"},
		{name: "but not a paste of the ceiling's size", script: "user reply user:100 reply user reply user", ceiling: 100, want: "5 6 7"},
		{name: "newer messages go last", script: "user reply user:500 reply user:40 reply:40 user", ceiling: 100, want: "5 6 7"},
		{name: "a provider's compaction outlasts later messages", script: compacted, ceiling: 30, want: "1 4 7"},
		{name: "but not the question", script: compacted, ceiling: 20, want: "1 7"},
		{name: "keep_first", script: "user reply:90 user reply user", settings: Retention{First: 1}, ceiling: 50, want: "1 3 4 5"},
		{name: "a shortened result fits", script: "user call=a result=a:500 reply", settings: Retention{MaxResult: 20}, ceiling: 50, want: "1 2 3 4"},
		{name: "an orphan is left to the repairer", script: "user result=x user", ceiling: 30, want: "1 2 3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, w := emptyPlan(t, c.script, Options{Retention: c.settings})
			s.beginCut(p)
			s.choose(w, c.ceiling)
			var seqs []string
			for _, pos := range keptPositions(p) {
				seqs = append(seqs, fmt.Sprint(p.seqAt(pos)))
			}
			require.Equal(t, c.want, strings.Join(seqs, " "))
			require.Equal(t, c.needed, s.Needed)
			require.Equal(t, len(seqs) < p.s.Len(), s.Cut)
			if c.needed > 0 {
				require.Zero(t, s.Room)
			}
		})
	}
}
