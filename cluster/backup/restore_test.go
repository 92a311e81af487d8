package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

func TestRestoreKeepsLargeMessagesOnDisk(t *testing.T) {
	const size, count = 70_000, 8
	s, repo, dir := startStore(t, t.TempDir(), shard.Options{}), newRepository(t), t.TempDir()
	ids := []string{"chat", sameShard("chat")}
	for i := range count * len(ids) {
		s.add(ids[i%len(ids)], fmt.Sprint(i, strings.Repeat("x", size)))
	}
	m := s.backUp(repo, Options{}).Manifest

	top, err := repo.root(ctx, m)
	require.NoError(t, err)
	group := state.Of([]byte("chat"))
	content, err := repo.content(ctx, &top.Shards[group])
	require.NoError(t, err)
	built, _, _, err := (&packReader{Repository: repo, cold: noFiles{}}).loadShard(ctx, group, &top.Shards[group], content)
	require.NoError(t, err)
	require.Less(t, built.Bytes(), int64(size), "a restore keeps no context that it has written")

	require.NoError(t, repo.Restore(ctx, m, dir, nil, nil))
	restored := startStore(t, dir, shard.Options{})
	for _, id := range ids {
		var v state.View
		require.Equal(t, state.CodeOK, restored.node.Read([]byte(id), &v))
		for seq := uint64(1); seq < count; seq++ { // the newest page is never hollow
			require.NotNil(t, v.BodyAt(seq), "message %d is in memory", seq)
		}
		require.Equal(t, s.texts(id), restored.texts(id))
	}
}
