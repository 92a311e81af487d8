package agents

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/testkit/promptcache"
)

// TestCodingAgentsKeepTheCache completes TestGuidesKeepTheCache of e2e/conformance with the programs
// that only this package installs. Their sessions end before a compaction.
func TestCodingAgentsKeepTheCache(t *testing.T) {
	const limit, minCachedShare = 100_000, 0.8
	packages := script.Install(t)
	for _, party := range thirdParties {
		if party.name != "pi" && party.name != "Codex" {
			continue
		}
		t.Run(party.name, func(t *testing.T) {
			t.Parallel()
			server := script.NewServer(t)
			g := testnode.Attach(t, server.URLs, server.Start, party.settings)
			g.AddModel(recipeModel, limit, func(*testnode.Exchange) testnode.Message {
				return testnode.Message{Role: "assistant", Text: "Done."}
			})
			var cache promptcache.Cache
			var calls atomic.Int32
			g.Intercept(func(_ http.ResponseWriter, _ *http.Request, body []byte) bool {
				bill, err := cache.Bill(body)
				assert.NoError(t, err)
				if calls.Add(1) > 1 {
					assert.GreaterOrEqual(t, float64(bill.Read)/float64(bill.Input), minCachedShare)
				}
				return false
			})
			// The task is long enough that a hit for the agent's instructions alone would not pass.
			party.converse(newWorkspace(t, g, packages), []string{"Count" + strings.Repeat(" a", 3000), "Again."})
			require.EqualValues(t, 2, calls.Load())
		})
	}
}
