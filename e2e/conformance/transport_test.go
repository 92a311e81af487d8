package conformance

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/e2e/transport"
)

// TestClientTransport runs the transport cases that all clients share.
func TestClientTransport(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	transport.Run(t, slices.Concat([]string{"node"}, shortLived, []string{filepath.Join(dir, "transport.js")})...)
}
