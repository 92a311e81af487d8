package backup

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

func TestRestoredForkMarksItsRoot(t *testing.T) {
	suite.Sequential(t)
	s, repo := startStore(t, t.TempDir(), shard.Options{}), newRepository(t)
	s.server.RootOf = func(id string) (string, bool) { return strings.CutSuffix(id, "~fork") }
	s.add("chat", "backed up")
	m := s.backUp(repo, Options{}).Manifest
	restoreAs := func(id string) state.Forks {
		_, _, err := repo.RestoreContext(ctx, m, s.transport, ContextOptions{ID: "chat", As: id})
		require.NoError(t, err)
		forks, code := s.node.Forks([]byte("chat"))
		require.Equal(t, state.CodeOK, code)
		return forks
	}
	require.Equal(t, state.ForksNone, restoreAs("copy"))
	require.Equal(t, state.ForksMarked, restoreAs("chat~fork"))
}
