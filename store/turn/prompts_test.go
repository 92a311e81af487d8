package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOmittedPrompts(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent string
		omitted            []uint64
	}{
		{"before the question", "a A sys1 b B", "a A b B sys2 c", []uint64{3}},
		{"after the question", "a sys1 A", "a A b sys2", []uint64{2}},
		{"the same text", "a A sys b B", "a A b B sys c", []uint64{3}},
		{"one of two", "a A sys1 sys2 b B", "a A sys1 b B sys3 c", []uint64{4}},
		{"the older of two copies", "a sys A b sys B", "a A b sys B c", []uint64{2}},
		{"before joined texts", "a sys1 tool A", "a WaitA b sys2", []uint64{2}},
		{"a copy of the stored prompt", "sys sys a A", "sys a A b", []uint64{2}},
		{"all resent", "a A sys1 b B", "a A sys1 b B sys2 c", nil},
		{"edited through the API", "a A sys1>sys3 b B", "a A sys1 b B sys2 c", nil},
		{"deleted through the API", "a A -sys1 b B", "a A b B sys2 c", nil},
		{"before the question, without a new one", "a A sys b B", "a A b B c", nil},
		{"after the question, without a new one", "a A b sys B", "a A b B c", []uint64{4}},
		{"the new one is stored, in a tool step", "a A sys1 b B sys2 c", "a A b B sys2 c", []uint64{3}},
		{"before the first question", "sys0 a A", "a A sys2 b", nil},
		{"and before the second", "sys0 sys1 a A sys2 b B", "a A b B sys3 c", []uint64{2, 5}},
		{"an opening prompt that was sent once", "sys0 a sys1 A", "a A b sys2", []uint64{3}},
		{"and stays after the next one is hidden", "sys0 -sys1 a A sys2 b B", "a A b B sys3 c", []uint64{5}},
		{"after the resent messages", "a A sys1", "a A sys2 b", []uint64{3}},
		{"right before the resent messages", "a A sys1 b B", "b B sys2 c", []uint64{3}},
		{"trimmed with the older turns", "a A sys1 b B", "b B c", nil},
		{"in an older turn", "a sys1 A b B", "b B c sys2", nil},
		{"no history", "a sys1 A", "b sys2", nil},
	} {
		got := Match(testPrints.OfAll(parse(c.sent)), newLog(c.stored), Options{})
		assert.Equal(t, c.omitted, got.OmittedPrompts, c.name)
		assert.NotEqual(t, Differs, got.History, c.name)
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
