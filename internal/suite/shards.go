package suite

import (
	"testing"

	"github.com/fastpaca/context-store/internal/shardcount"
)

// AllShards declares a test that depends on the real number of shards. It is skipped in the tiers
// that build its package with the tag fewshards.
func AllShards(t testing.TB) {
	t.Helper()
	if shardcount.Few {
		t.Skip(SkipPrefix + "test-full: it needs all shards")
	}
}
