package node

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/feature"
)

func TestRecoveryKeepsForksWithTheirChat(t *testing.T) {
	eachArchive(t, func(t *testing.T, newArchive func() *sharedArchive) {
		a := newArchive()
		lost, repo := startServer(t, t.TempDir(), a.env), a.backups()
		lost.add("older", "one")
		lost.settle()
		lost.backUp(repo, backup.Options{})
		var root struct {
			CreatedAt time.Time `json:"created_at"`
		}
		require.NoError(t, json.Unmarshal(lost.call("PUT", "/v1/contexts/chat", "{}", 201), &root))
		fork := feature.ForkPrefix("chat", root.CreatedAt.UnixMilli()) + "00000000000a"
		lost.call("PUT", "/v1/contexts/"+fork, `{"metadata":{"gateway_fork":true}}`, 201)
		lost.add(fork, "secret")
		lost.settle() // so the first message of the chat is later than its creation
		lost.add("chat", "secret")
		lost.settle()
		lost.stop()

		purgeReachesFork := func(s *archivingServer) {
			// After a change of a fork, the purge does not depend on the node's timed search for one.
			require.Contains(t, string(s.call("PUT", "/v1/contexts/"+fork, `{"ttl_seconds":0}`, 200)), "gateway_fork")
			s.write("POST", "chat/purge", "")
			require.False(t, s.exists(fork))
			s.stop()
		}
		dir := t.TempDir()
		_, err := standby.FromArchive(t.Context(), a.store, dir, func(id string, _ uint64) { t.Error("a gap in", id) }, nil)
		require.NoError(t, err)
		purgeReachesFork(startServer(t, dir, a.env))

		s := restoreAndStart(t, repo, a.env)
		require.Equal(t, "promoted", s.promote().State)
		purgeReachesFork(s)
	})
}
