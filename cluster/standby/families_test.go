package standby

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
)

func TestCreationTimeFromForks(t *testing.T) {
	const hour = 3_600_000
	for name, c := range map[string]struct {
		forks               []int64
		purged, first, want int64
	}{
		"no fork":                    {first: 110 * hour, want: 110 * hour},
		"newest family":              {forks: []int64{105 * hour, 101 * hour}, first: 110 * hour, want: 105 * hour},
		"copied messages":            {forks: []int64{105 * hour}, first: hour, want: 105 * hour},
		"reused id":                  {forks: []int64{105 * hour}, purged: 106 * hour, first: 110 * hour, want: 110 * hour},
		"reused before the journal":  {forks: []int64{hour}, first: 110 * hour, want: 110 * hour},
		"created before the journal": {forks: []int64{hour}, first: hour + 900, want: hour},
		"in the future":              {forks: []int64{999 * hour}, first: 110 * hour, want: 110 * hour},
	} {
		f := newFamilies(100*hour, time.UnixMilli(200*hour))
		for _, ms := range c.forks {
			f.note(&archive.Listed{Name: archive.Named(fmt.Sprintf("chat~fork-%d-00000000000a", ms), 7)})
		}
		require.Equal(t, c.want, f.createdMs(&archive.Listed{Name: "chat"}, c.first, journal{{PurgedMs: c.purged}}), name)
	}
}
