package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestJoinedRepliesAfterAPurge(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent string
		joined             []Retold
	}{
		{"first step", "z Z a x:tool tool A b B", "z Z a WaitWaitA b B c", []Retold{{3, 4, 8}}},
		{"text between steps", "z Z a Wait tool x:More tool A b B", "z Z a WaitMoreA b B c", []Retold{{3, 4, 11}}},
		{"changed questions", "z Z a1 Wait x:More A b1 tool B c C", "z Z a WaitMoreA b WaitB c C d", []Retold{{3, 4, 7}}},
		{"only the final reply", "z Z a Wait tool x:More tool A b B", "z Z a A b B c", nil},
		{"the assistant's summary", "z Z a x:tool A b B", "Summary b B c", nil},
		{"its reply to a summary", "a x:tool A b B", "sum OK b B c", nil},
		{"deleted with its question", "z Z a tool A b Wait x:More tool B c C", "z Z a WaitA c C d", nil},
		{"purged question", "z Z x:a Wait tool A b B", "z Z a WaitA b B c", nil},
		{"purged reasoning", "z Z a Wait tool x:think A b B", "z Z a WaitA b B c", nil},
	} {
		got := Match(testPrints.OfAll(parse(c.sent)), newLog(c.stored), Options{})
		assert.Equal(t, c.joined, got.Joined, c.name)
	}
}

// The leader has seen the joined reply before the purge, and knows it as a version of the final one.
func TestJoinedVersionIsNoLiveMessage(t *testing.T) {
	for _, c := range []struct {
		name, stored string
		joined       []Retold
	}{
		{"purged step", "z Z a x:tool tool A b B", []Retold{{3, 4, 8}}},
		{"step of a purged answer", "z x:tool x:a tool A b B", nil},
		{"step of an older answer", "x:tool Z a tool A b B", nil},
	} {
		log := newLog(c.stored)
		log[len(log)-3].resent = testPrints.Of(parse("WaitWaitA")[0])
		got := Match(testPrints.OfAll(parse("z Z a WaitWaitA b B c")), log, Options{})
		assert.Equal(t, c.joined, got.Joined, c.name)
	}
}
