package turn

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Each letter is a turn: "s" shortens another old message, and "e" edits one. Capitals are costly. In "."
// the changes of the turn before still wait, if any do. The result has "+" where they are stored.
func TestChurn(t *testing.T) {
	for turns, want := range map[string]string{
		"ssssss":     "++++++",
		"SSSSSS":     "+-----",
		"ssSsss":     "++----",
		"EEEEE":      "+++--",
		"E.E.E":      "+ + +",
		"S...S":      "+   +",
		"SS.....":    "+----+ ",
		"eeeee...Ee": "+++++   ++",
	} {
		var series churn
		var old oldChanges
		var got strings.Builder
		waiting := false
		for n, turn := range turns {
			if turn != '.' {
				old = oldChanges{key: uint64(n + 1), costly: turn < 'a', shorten: turn == 's' || turn == 'S'}
			} else if !waiting {
				got.WriteByte(' ')
				continue
			}
			var stored bool
			series, stored = series.next(old, uint64(n), n-int(series.lastSeq))
			waiting = !stored
			got.WriteString(map[bool]string{true: "+", false: "-"}[stored])
		}
		assert.Equal(t, want, got.String(), turns)
	}
}
