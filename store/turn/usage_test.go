package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/fastpaca/context-store/shard/state"
)

func TestReportsTakeAtMostHalfOfTheRoom(t *testing.T) {
	cases := []struct {
		name           string
		fixed          uint64
		reported, want state.Usage
	}{
		{"a plausible report", 200, state.Usage{ScalePPM: 1_500_000, Overhead: 300}, state.Usage{ScalePPM: 1_500_000, Overhead: 300}},
		{"a large overhead", 200, state.Usage{ScalePPM: 1_500_000, Overhead: 900}, state.Usage{ScalePPM: 1_500_000, Overhead: 300}},
		{"a large scale", 500, state.Usage{ScalePPM: 2_000_000, Overhead: 900}, state.Usage{ScalePPM: 1_500_000}},
		{"tools beyond the budget", 2000, state.Usage{ScalePPM: 2_000_000, Overhead: 900}, state.Usage{ScalePPM: 1_000_000}},
	}
	for _, c := range cases {
		assert.Equal(t, c.want, *boundUsage(&c.reported, 1000, c.fixed), c.name)
	}
}
