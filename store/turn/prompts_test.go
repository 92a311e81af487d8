package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestRemovedPromptChangesTheHistory(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent string
		lacks              bool
	}{
		{"before the question", "a A sys1 b B", "a A b B sys2 c", true},
		{"after the question", "a sys1 A", "a A b sys2", true},
		{"the same text", "a A sys b B", "a A b B sys c", true},
		{"one of two", "a A sys1 sys2 b B", "a A sys1 b B c", true},
		{"before joined texts", "a sys1 tool A", "a WaitA b sys2", true},
		{"all resent", "a A sys1 b B", "a A sys1 b B sys2 c", false},
		{"edited through the API", "a A sys1>sys3 b B", "a A sys1 b B sys2 c", false},
		{"deleted through the API", "a A -sys1 b B", "a A b B sys2 c", false},
		{"another writer's note", "a A sys b B", "a A b B c", false},
		{"and a prompt at the start", "sys1 a A sys b B", "sys1 a A b B c", false},
		{"after the resent messages", "a A sys1", "a A sys2 b", false},
		{"before the resent messages", "a A sys1 b B", "b B sys2 c", false},
		{"no history", "a sys1 A", "b sys2", false},
	} {
		got := Match(testPrints.OfAll(parse(c.sent)), newLog(c.stored), Options{})
		assert.Equal(t, c.lacks, got.LacksPrompt, c.name)
		assert.False(t, got.Differs, c.name)
		assert.Zero(t, got.Cut, c.name)
	}
}

// A stored message that the client omits must not make up for a purged one that it resends.
func TestPurgedBlankBesideAnOmittedOne(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent string
		purged             []int
	}{
		{"a document beside a prompt", "a A x sys1 b B", "a A sysDoc b B sys2 c", []int{2}},
		{"a remembered document", "a A x:sysDoc sys1 b B", "a A sysDoc b B sys2 c", []int{2}},
		{"a document beside a note", "a A sysNote x b B", "a A sysDoc b B c", []int{2}},
		{"a document beside reasoning", "a x think A b sys1 B", "a sysDoc A b B c sys2", []int{1}},
		{"reasoning beside a prompt", "a sys1 x A b sys2 B", "a think A b B c sys3", []int{1}},
		{"a live document stays", "a A sysKept x sys1 b B", "a A sysKept sysDoc b B sys2 c", []int{3}},
		{"live reasoning stays", "a x sys1 think A", "a sysDoc think A b sys2", []int{1}},
		{"an omitted prompt was purged", "a A x b B", "a A b B sys2 c", nil},
		{"the new prompt stays after a purged reply", "a sys1 x:A", "a A sys2 b", []int{1}},
		{"and after a forgotten one", "a A b sys1 x", "a A b B sys2 c", []int{3}},
		{"and after its reasoning", "a A b sys1 x x:B", "a A b think B sys2 c", []int{3, 4}},
		{"and after a purged note", "a A sysNote x", "a A sys2 b", nil},
		{"a changed opening prompt stays", "sys1 x:a A b B", "sys2 a A b B c", []int{1}},
	} {
		got := Match(testPrints.OfAll(parse(c.sent)), newLog(c.stored), Options{})
		assert.ElementsMatch(t, c.purged, got.Purged, c.name)
	}
}
