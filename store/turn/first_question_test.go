package turn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFullHistoryReplacesTheFirstExchange(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent, fresh string
		cut                       uint64
		purged                    []int
		revives, suspect          bool
	}{
		{name: "edit", stored: "a A b B", sent: "c", fresh: "c", cut: 1},
		{name: "regenerate", stored: "a think tool A b B", sent: "a", cut: 2},
		{name: "edit to a later question", stored: "a A b B", sent: "b", fresh: "b", cut: 1},
		{name: "stored prompts stay", stored: "sys sys2 a A", sent: "c", fresh: "c", cut: 3},
		{name: "after an edit", stored: "sys -a -A b B", sent: "b", cut: 5},
		{name: "very long", stored: "a A" + strings.Repeat(" b B", MaxCompared), sent: "a", cut: 2},
		{name: "greeting", stored: "G a A b B", sent: "G c", fresh: "c", cut: 2},
		{name: "greeting and regeneration", stored: "tool G a A b B", sent: "G a", cut: 5},
		{name: "greeting that is not resent", stored: "G a A", sent: "c", fresh: "c", cut: 2},
		{name: "greeting that varies", stored: "G H a A", sent: "G I a", fresh: "I a", cut: 2},
		{name: "preamble", stored: "doc a A", sent: "doc c", fresh: "c", cut: 2},
		{name: "prompt after the greeting", stored: "G sys1 a A", sent: "G sys2 a", fresh: "sys2 a", cut: 2},
		{name: "prompt after the question", stored: "a sys1 A", sent: "a sys2", fresh: "sys2", cut: 2},
		{name: "prefill", stored: "a P A", sent: "c P", fresh: "c P", cut: 1},
		{name: "empty reply", stored: "a _", sent: "a", cut: 2},
		{name: "deleted reply", stored: "a -A", sent: "c", fresh: "c", cut: 1},
		{name: "deleted question", stored: "-a A b B", sent: "c", fresh: "c", cut: 1},
		{name: "deleted question after a greeting", stored: "G -a tool A", sent: "G c", fresh: "c", cut: 2},
		{name: "deleted prompt before a greeting", stored: "-sys G a A", sent: "c", fresh: "c", cut: 3},
		{name: "branch with the same reply", stored: "-a -OK c OK", sent: "a OK b", fresh: "a OK b", cut: 1},
		{name: "longer branch with the same reply", stored: "G -a -OK -b -B c OK", sent: "G a OK b B d", fresh: "a OK b B d", cut: 2},
		{name: "purged reply", stored: "a x", sent: "c", fresh: "c", cut: 1},
		{name: "purged question edited", stored: "x:a think A b B", sent: "c", fresh: "c", cut: 1},
		{name: "purged question repeated", stored: "x:a A b B", sent: "a", fresh: "a", cut: 1, revives: true},
		{name: "forgotten question", stored: "x A b B", sent: "a", fresh: "a", cut: 1, suspect: true},
		{name: "purged greeting", stored: "x:G a A", sent: "G c", fresh: "c", cut: 1, purged: []int{0}},
		{name: "forgotten preamble", stored: "x a A", sent: "doc a", cut: 3, purged: []int{0}},
		{name: "another branch", stored: "sys a A b B", sent: "c C d", fresh: "c C d", cut: 2},
		{name: "with a greeting", stored: "G a A b B", sent: "G c C d", fresh: "c C d", cut: 2},
		{name: "with a later question", stored: "a A b B", sent: "b C d", fresh: "b C d", cut: 1},
		{name: "in a tool loop", stored: "doc a A", sent: "doc c tool", fresh: "c tool", cut: 2},
		{name: "after a purge", stored: "a A b x:B", sent: "c C d", fresh: "c C d", cut: 1},
		{name: "after a purge on a third branch", stored: "-a x:A x:d -D c C", sent: "a A b", fresh: "a A b", cut: 1, purged: []int{1}},
		{name: "another first reply after a purge", stored: "a A b x:B", sent: "a tool", fresh: "tool", cut: 2},
		{name: "later question without its reply", stored: "a A b x:B", sent: "a A c", fresh: "c", cut: 3},
		{name: "a step is no copy of a text", stored: "a x:Old A", sent: "a tool", fresh: "tool", cut: 2},
		{name: "an earlier first reply", stored: "a -Old tool A", sent: "a Old b", fresh: "Old b", cut: 2},
		{name: "with a purged reply", stored: "-a x:A c C", sent: "a A b", fresh: "a A b", cut: 1, purged: []int{1}},
	} {
		sent := parse(c.sent)
		got := Match(testPrints.OfAll(sent), newLog(c.stored), Options{FullHistory: true})
		assert.Equal(t, fmt.Sprintf("%s %d %v %t %t", parse(c.fresh), c.cut, c.purged, c.revives, c.suspect),
			fmt.Sprintf("%s %d %v %t %t", sent[got.First:], got.Cut, got.Purged, got.Input == Revived, got.Input == Suspect), c.name)
		assert.NotEqual(t, Differs, got.History, c.name)
	}
}

// A user may edit the question while the model still replies to it.
func TestFullHistoryReplacesARunningTurn(t *testing.T) {
	got := Match(testPrints.OfAll(parse("b")), newLog("a A"), Options{FullHistory: true, Overlapped: true})
	require.EqualValues(t, 1, got.Cut)
}

func TestFullHistoryMatchesOtherRequestsLikeAuto(t *testing.T) {
	for _, c := range []struct{ stored, sent string }{
		{"", "a A b"},
		{"a A", ""},
		{"a", "a"},
		{"doc", "a"},
		{"G", "G a"},
		{"a A", "a A"},
		{"a _", "a _ b"},
		{"a A note", "a A b"},
		{"a A b B", "a A c"},
		{"a A b B", "b B c"},
		{"a A b B", "B c"},
		{"a A b B", "A c"},
		{"a A b B", "sum B c"},
		{"a>a1 A", "a A b"},
		{"-a A", "a A b"},
		{"-a -A A", "a A b"},
		{"-a -A b B", "a A b B c"},
		{"-a -A b1 B", "a A b B c"},
		{"-a -OK b OK", "a OK b"},
		{"-a -OK b>b1 OK", "a OK b OK c"},
		{"a1 A", "a A b"},
		{"a Half", "a Ha b"},
		{"a tool A", "a WaitA b"},
		{"x x", "a A b"},
		{"a x x", "a tool"},
		{"x:a x:A", "a"},
		{"a1 x:A", "a A b"},
		{"x:a1 x:A b B", "a A c"},
	} {
		sent, log := testPrints.OfAll(parse(c.sent)), newLog(c.stored)
		assert.Equal(t, Match(sent, log, Options{}), Match(sent, log, Options{FullHistory: true}), "%+v", c)
	}
}

func TestFullHistoryReadsNoAbandonedAnswerAfterAPurge(t *testing.T) {
	for stored, sent := range map[string]string{"a x:Old A": "a Old b", "a x:Old tool A b B": "a Old b B c"} {
		got := Match(testPrints.OfAll(parse(sent)), newLog(stored), Options{FullHistory: true})
		assert.Equal(t, Differs, got.History, stored)
		assert.Equal(t, []int{1}, got.Purged, stored)
	}
}

func TestFullHistoryIsNoDefault(t *testing.T) {
	_, err := ParseDefaultMode("full")
	require.ErrorContains(t, err, "X-Fastpaca-History")
}
