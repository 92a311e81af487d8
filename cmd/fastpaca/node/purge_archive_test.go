package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// TestPurgeReachesTheArchive: a purged context leaves Postgres, too. The receipt waits for that,
// and says which right is missing. A new context with its id keeps its own messages, also when
// Postgres comes back with those of the old one.
func TestPurgeReachesTheArchive(t *testing.T) {
	suite.Need(t, suite.Archive)
	p, err := testserver.StartPostgres()
	require.NoError(t, err)
	defer p.Stop()
	db, err := pgx.Connect(context.Background(), p.URL("postgres"))
	require.NoError(t, err)
	defer db.Close(context.Background())
	exec := func(sql string) {
		_, err := db.Exec(context.Background(), sql)
		require.NoError(t, err, sql)
	}
	exec("CREATE ROLE archiver LOGIN PASSWORD 'w'")
	exec("GRANT CREATE, USAGE ON SCHEMA public TO archiver")
	secret := strings.ReplaceAll(testserver.Password, " ", "%20")
	env := map[string]string{"DATABASE_URL": strings.Replace(p.URL("postgres"), "postgres:"+secret, "archiver:w", 1)}
	dir := t.TempDir()
	srv := startServer(t, dir, env)

	stored := func(like string) (n int) {
		err := db.QueryRow(context.Background(),
			"SELECT count(*) FROM messages WHERE context_id = 'chat' AND convert_from(message, 'UTF8') LIKE $1", "%"+like+"%").Scan(&n)
		require.NoError(t, err)
		return n
	}
	listed := func(note string) (n int) {
		err := db.QueryRow(context.Background(), "SELECT count(*) FROM fastpaca_contexts WHERE metadata ->> 'note' = $1", note).Scan(&n)
		require.NoError(t, err)
		return n
	}
	converse := func(text string, n int) (want []string) {
		srv.call("PUT", "/v1/contexts/chat", fmt.Sprintf(`{"metadata":{"note":%q}}`, text), 201)
		for i := range n {
			want = append(want, fmt.Sprint(text, " ", i))
			srv.call("POST", "/v1/contexts/chat/messages", fmt.Sprintf(`{"message":{"role":"user","parts":[{"type":"text","text":%q}]}}`, want[i]), 201)
		}
		return want
	}
	var receipt struct {
		DoneAt       *time.Time `json:"done_at"`
		LeftOn       []string   `json:"left_on"`
		ArchiveError string     `json:"archive_error"`
	}
	ask := func() {
		receipt.DoneAt, receipt.LeftOn, receipt.ArchiveError = nil, nil, ""
		require.NoError(t, json.Unmarshal(srv.call("GET", "/v1/contexts/chat/erasure", "", 200), &receipt))
	}

	converse("old text", 90)
	srv.await("the table of contexts, which may come after the first messages", func() bool {
		_, err := db.Exec(context.Background(), "SELECT FROM fastpaca_contexts")
		return err == nil
	})
	srv.await("the old messages", func() bool { return stored("old text") == 90 && listed("old text") == 1 })
	exec("CREATE TABLE backup AS SELECT * FROM messages")
	exec("REVOKE DELETE ON messages FROM archiver")
	srv.await("the newest rules", func() bool {
		resp, err := http.Post(srv.base+"/v1/contexts/chat/purge", "application/json", nil)
		require.NoError(t, err)
		resp.Body.Close()
		return resp.StatusCode == http.StatusAccepted
	})
	want := converse("new text", 60)
	srv.await("the reason", func() bool { ask(); return strings.Contains(receipt.ArchiveError, "GRANT SELECT, DELETE ON messages") })
	require.Nil(t, receipt.DoneAt)
	require.Contains(t, receipt.LeftOn, "archive")
	require.Equal(t, 90, stored("old text"))
	require.Zero(t, stored("new text"))

	srv.stop() // the next life goes on
	exec("GRANT DELETE ON messages TO archiver")
	srv = startServer(t, dir, env)
	srv.await("the end of the purge", func() bool { ask(); return receipt.DoneAt != nil })
	require.Zero(t, stored("old text"))
	require.Zero(t, listed("old text"))
	srv.await("the new messages", func() bool { return stored("new text") == 60 && listed("new text") == 1 })
	require.Equal(t, want, srv.history("chat"))
	srv.stop()

	exec("TRUNCATE messages, fastpaca_births")
	exec("INSERT INTO messages SELECT * FROM backup")
	srv = startServer(t, dir, env)
	srv.await("the new messages again", func() bool { return stored("new text") == 60 })
	require.Zero(t, stored("old text"))
	require.Equal(t, want, srv.history("chat"))
}
