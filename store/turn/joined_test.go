package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestJoinedRepliesAfterAPurge(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent string
		purged             []int
	}{
		{"first step", "z Z a x:tool tool A b B", "z Z a WaitA b B c", []int{3}},
		{"text between steps", "z Z a Wait tool x:More tool A b B", "z Z a WaitMoreA b B c", []int{3}},
		{"forgotten text", "z Z a Wait tool x tool A b B", "z Z a WaitMoreA b B c", []int{3}},
		{"changed questions", "z Z a1 Wait tool x:More tool A b1 tool B c C", "z Z a WaitMoreA b WaitB c C d", []int{3}},
		{"after a summary", "z Z a Wait tool x:More tool A b B", "sum WaitMoreA b B c", []int{1}},
		{"first of the request", "z Z a Wait tool x:More tool A b B", "WaitMoreA b B c", []int{0}},
		{"only the final reply", "z Z a Wait tool x:More tool A b B", "z Z a A b B c", nil},
		{"deleted with its question", "z Z a tool A b Wait x:More tool B c C", "z Z a WaitA c C d", nil},
		{"purged question", "z Z x:a Wait tool A b B", "z Z a WaitA b B c", []int{2}},
		{"forgotten question", "z Z x Wait tool A b B", "z Z a WaitA b B c", []int{2}},
	} {
		got := Match(testPrints.OfAll(parse(c.sent)), newLog(c.stored), Options{})
		assert.Equal(t, c.purged, got.Purged, c.name)
	}
}

// The leader has seen the joined reply before the purge, and knows it as a version of the final one.
func TestJoinedVersionIsNoLiveMessage(t *testing.T) {
	for _, c := range []struct {
		name, stored string
		purged       []int
	}{
		{"purged step", "z Z a x:tool tool A b B", []int{3}},
		{"forgotten step", "z Z a x tool A b B", []int{3}},
		{"step of an older answer", "x:tool Z a tool A b B", nil},
	} {
		log := newLog(c.stored)
		log[len(log)-3].resent = testPrints.Of(parse("WaitA")[0])
		got := Match(testPrints.OfAll(parse("z Z a WaitA b B c")), log, Options{})
		assert.Equal(t, c.purged, got.Purged, c.name)
	}
}
