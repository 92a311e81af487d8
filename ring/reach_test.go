package ring

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReach(t *testing.T) {
	for name, c := range map[string]struct {
		messages, size int
		place, want    uint64
	}{
		"text ends at the count":   {messages: 800, size: 100, place: 700, want: 200},
		"images end at the bytes":  {messages: 30, size: 1 << 20, place: 25, want: 9},
		"the crossing one is kept": {messages: 8, size: 5 << 20, place: 8, want: 4},
		"the log begins within":    {messages: 30, size: 1 << 20, place: 10, want: 1},
	} {
		var l Log[struct{}]
		fill(&l, c.messages, c.size, 10)
		var v View[struct{}]
		l.View(&v)
		s := NewSpan(&v.Tail, Window{})
		require.Equal(t, c.want, s.Reach(c.place), name)
	}
}
