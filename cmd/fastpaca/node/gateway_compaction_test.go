package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestGatewayGoesOnAfterClaudeCompacts has no system message, as the gateway never stores Claude's.
func TestGatewayGoesOnAfterClaudeCompacts(t *testing.T) {
	withGateway(t, nil, func(g *gatewayRig) {
		g.each("compacted", func(g *gatewayRig, path, id string) {
			g.talk(path, id, "append", nil, nil, "replaced")
			content := []object{{"type": "compaction", "content": "So far.", "signature": "s"}, {"type": "text", "text": "Done."}}
			g.ok("POST", "/v1/contexts/"+id+"/messages", object{"message": object{"role": "assistant", "content": content}})
			g.ask(path, id, "append", nil, "next")
			require.Contains(g.t, g.body(), "So far.")
			require.NotContains(g.t, g.body(), "replaced")
		})
	})
}
