package family

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature"
)

// A large shard stops its search at the first other id past the range, and would miss a member after that.
func TestRangeOfAUseQueryHasEveryMember(t *testing.T) {
	roots := []string{"a", "a1", "a~", "é"}
	for n := range roots {
		asked := roots[:n+1]
		list := UseQuery{IDs: asked}.List(func(string, int64) bool { return true })
		for _, root := range asked {
			for _, id := range []string{root, feature.ForkPrefix(root, 9) + "ffffffffffff", root + "~fork-0-00000000000a-2"} {
				require.True(t, list.Subset.HasID([]byte(id)), id)
				require.Greater(t, id, string(list.After.ID))
				require.Less(t, id, string(list.Subset.End))
			}
		}
	}
}
