package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExactlyTheTestsThatNeedAllShardsRunAgain(t *testing.T) {
	var args strings.Builder
	require.NoError(t, printAllShards([]string{runSample(t, "")}, &args))
	require.Empty(t, args.String(), "other skips do not count")

	few := goTest(t, "", "-tags", "fewshards", "./"+sample)
	require.NoError(t, printAllShards([]string{few}, &args))
	tests := map[string]test{}
	require.NoError(t, readLog(goTest(t, "", strings.Fields(args.String())...), tests))
	ran := map[string]bool{}
	for _, each := range tests {
		ran[each.name] = each.ran
	}
	require.Equal(t, map[string]bool{"TestWide": true, "TestPartlyWide": true, "TestPartlyWide/a_case_(unusual)": true}, ran)
}
