package node

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cluster/backup"
)

// The receipt of a purge by filter covers the archive, and is void in a restored store.
func TestPurgeByFilterReachesTheArchive(t *testing.T) {
	eachArchive(t, func(t *testing.T, newArchive func() *sharedArchive) {
		a := newArchive()
		srv := startServer(t, t.TempDir(), a.env)
		for id, user := range map[string]string{"a1": "alice", "a2": "alice", "b": "bob"} {
			srv.call("PUT", "/v1/contexts/"+id, `{"metadata":{"user":"`+user+`"}}`, 201)
			srv.add(id, "text of "+user)
		}
		srv.settle()
		require.Len(t, a.rows(), 3)
		repo := a.backups()
		srv.backUp(repo, backup.Options{})

		store := &client.Client{Addr: srv.base}
		receipt, err := store.PurgeConversations(t.Context(), client.PurgeFilter{Metadata: map[string]string{"user": "alice"}})
		require.NoError(t, err)
		srv.await("the receipt", func() bool {
			receipt, err = store.PurgeReceipt(t.Context(), receipt.ID)
			require.NoError(t, err)
			return receipt.DoneAt != nil
		})
		require.EqualValues(t, 2, receipt.Count)
		require.Equal(t, []string{"b"}, slices.Collect(maps.Keys(a.rows())))
		srv.stop()

		restored := restoreAndStart(t, repo, a.env)
		require.True(t, restored.exists("a1"))
		restored.call("GET", "/v1/purges/"+receipt.ID, "", 404)
		// Its promotion could adopt further chats of the user.
		require.Contains(t, string(restored.call("POST", "/v1/purges", `{"metadata":{"user":"bob"}}`, 409)), "after fastpaca promote")
		restored.call("POST", "/v1/purges", `{"metadata":{"user":"bob"},"dry_run":true}`, 200)
	})
}
