package node

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// TestArchiveFailsOver: Postgres fails over to an asynchronous standby that was behind. Messages
// that were archived and had left memory are served all the same, and are in the new primary a
// while later.
func TestArchiveFailsOver(t *testing.T) {
	suite.Need(t, suite.Archive)
	primary, err := testserver.StartPostgres()
	require.NoError(t, err)
	defer primary.Stop()
	srv := startServer(t, t.TempDir(), map[string]string{"DATABASE_URL": primary.URL("postgres")})
	srv.call("PUT", "/v1/contexts/chat", `{"policy":{"strategy":"last_n","config":{"limit":10}},"token_budget":100}`, 201)
	var want []string
	say := func(n int) {
		for range n {
			text := fmt.Sprintf("%d %s", len(want), strings.Repeat("x", 30_000))
			want = append(want, text)
			srv.call("POST", "/v1/contexts/chat/messages", fmt.Sprintf(`{"message":{"role":"user","parts":[{"type":"text","text":%q}],"token_count":3750}}`, text), 201)
		}
	}
	has := func(p *testserver.Postgres, n int) func() bool {
		conn, err := pgx.Connect(context.Background(), p.URL("postgres"))
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		return func() (has bool) {
			err := conn.QueryRow(context.Background(), "SELECT count(*) = $1 FROM messages", n).Scan(&has)
			return err == nil && has
		}
	}
	archived := func() bool {
		return strings.Contains(string(srv.call("GET", "/metrics", "", 200)), "fastpaca_archive_pending_rows 0\n")
	}
	say(40)
	srv.await("archiving", has(primary, 40))
	standby, err := primary.Standby()
	require.NoError(t, err)
	defer standby.Stop()
	say(20)
	srv.await("replication", has(standby, 60))

	standby.Kill() // from here on it is behind
	say(80)
	srv.await("archiving", has(primary, 140))
	srv.await("the acknowledgement", archived)
	srv.await("archived messages leaving memory", func() bool {
		return !strings.Contains(string(srv.call("GET", "/metrics", "", 200)), "fastpaca_archive_trimmed_total 0\n")
	})
	require.NoError(t, standby.Replace(primary))

	require.Equal(t, want, srv.history("chat"), "served while the archive lacks them")
	say(1)
	srv.await("what was lost", has(standby, len(want)))
	require.Equal(t, want, srv.history("chat"))
	require.Contains(t, srv.log.String(), `"type":"archive_lost_rows"`)
	require.NotContains(t, srv.log.String(), `"type":"archive_lost_for_good"`)
}
