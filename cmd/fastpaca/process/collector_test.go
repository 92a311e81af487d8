package process

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/quota"
)

func TestGarbageIsAFloorOrAShare(t *testing.T) {
	require.Equal(t, percentMax, gcPercent(quota.Plan{}, 0))
	require.Equal(t, percentMax, gcPercent(quota.Plan{}, 1<<20), "a small heap does not collect all the time")
	require.Equal(t, 100, gcPercent(quota.Plan{}, 64<<20))
	require.Equal(t, garbagePercent, gcPercent(quota.Plan{}, 10<<30), "a big heap is not held twice")
}

func TestSoftLimit(t *testing.T) {
	const mib = int64(1 << 20)
	plan := quota.Plan{Total: 1000 * mib}
	require.Equal(t, 750*mib, softLimit(plan, 600*mib))
	require.Equal(t, 880*mib, softLimit(plan, 800*mib), "garbage always has room")
	require.Equal(t, 400*mib, softLimit(quota.Plan{MessageLimit: 6 * mib}, 50*mib))
	require.Equal(t, 150*mib, softLimit(quota.Plan{Total: 200 * mib}, 100*mib), "the ceiling is within a small node")
	require.Equal(t, int64(math.MaxInt64), softLimit(quota.Plan{}, 600*mib))
}
