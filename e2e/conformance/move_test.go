package conformance

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/e2e/script"
)

func TestMoveRecipe(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	postgres, err := testserver.StartPostgres()
	require.NoError(t, err)
	t.Cleanup(postgres.Stop)
	server := script.NewServer(t)
	require.NoError(t, server.Start(nil))
	docs, err := filepath.Abs("../../docs")
	require.NoError(t, err)
	node(t, dir, append(server.Env(), "DOCS="+docs, "OLD_DATABASE="+postgres.URL("postgres")), "ai/move.test.js")
}
