package suite

import (
	"testing"

	"github.com/fastpaca/context-store/internal/shardcount"
)

// NeedsAllShards is the message of a test that AllShards skipped. `make test-race` finds the test by it.
const NeedsAllShards = SkipPrefix + "test-full: it needs all shards"

// AllShards declares a test that depends on the real number of shards. It is skipped in the tiers
// that build its package with the tag fewshards.
func AllShards(t testing.TB) {
	t.Helper()
	if shardcount.Few {
		t.Skip(NeedsAllShards)
	}
}
