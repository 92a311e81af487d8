package process

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGarbageIsAFloorOrAShare(t *testing.T) {
	require.Equal(t, percentMax, gcPercent(0))
	require.Equal(t, percentMax, gcPercent(1<<20), "a small heap does not collect all the time")
	require.Equal(t, 100, gcPercent(64<<20))
	require.Equal(t, garbagePercent, gcPercent(10<<30), "a big heap is not held twice")
}

func TestSoftLimit(t *testing.T) {
	const mib, total = int64(1 << 20), int64(1000 << 20)
	require.Equal(t, 750*mib, softLimit(total, 600*mib))
	require.Equal(t, 880*mib, softLimit(total, 800*mib), "garbage always has room")
	require.Equal(t, 400*mib, softLimit(10*mib, 50*mib))
	require.Equal(t, int64(math.MaxInt64), softLimit(0, 600*mib))
}
