package gateway

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

// command runs a command of the binary against the first node.
func (g *rig) command(args ...string) string {
	return g.run(g.T, "", append([]string{g.server.Binary(), args[0], "--addr", g.URL}, args[1:]...)...)
}

// column returns the values of a query with one column of text.
func column(t *testing.T, db *pgx.Conn, sql string) []string {
	rows, _ := db.Query(t.Context(), sql) // CollectRows returns the error
	values, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	return values
}

// dumpTables returns all rows of all tables as text.
func dumpTables(t *testing.T, db *pgx.Conn) string {
	_, err := db.Exec(t.Context(), "SET bytea_output = escape")
	require.NoError(t, err)
	var rows []string
	for _, table := range column(t, db, "SELECT tablename::text FROM pg_tables WHERE schemaname = 'public'") {
		rows = append(rows, column(t, db, "SELECT t::text FROM "+table+" t")...)
	}
	return fmt.Sprint(rows)
}

// A purge by mistake is undone, the cluster is lost, and its successor erases one user.
func TestErasureAfterAnUndoAndAPromotion(t *testing.T) {
	const chats = 12 // of recovery.js
	scripts := script.Install(t)
	postgres, err := testserver.StartPostgres()
	require.NoError(t, err)
	t.Cleanup(postgres.Stop)
	url := postgres.URL(postgres.NewDatabase(t))
	settings := map[string]string{"FASTPACA_ARCHIVER_ENABLED": "true", "DATABASE_URL": url, "FASTPACA_ARCHIVE_FLUSH_INTERVAL_MS": "50"}
	g := newRig(t, 3, settings)
	db, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	defer db.Close(t.Context())
	step := func(name string) {
		g.run(t, scripts, append([]string{"node", "recovery.js", name}, g.server.URLs...)...)
	}
	awaitArchived := func(turns int) {
		const owned = "SELECT context_id FROM fastpaca_messages WHERE context_status = 'active' AND context_metadata ? 'user'"
		g.Eventually(func() bool { return len(column(t, db, owned)) == chats*turns*2 })
	}

	step("1")
	step("2")
	before, after, export := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "export")
	g.command("backup", before)
	g.command("export", "-o", export)
	time.Sleep(2 * time.Second) // the chats reach the age
	g.command("purge", "--older-than", "1s", "--wait")
	require.Empty(t, g.Listed(""))

	undo := func(command, source string, numbers ...int) {
		args := []string{command, source}
		for _, n := range numbers {
			args = append(args, fmt.Sprint("--context=ann-", n), fmt.Sprint("--context=bob-", n))
		}
		g.command(args...)
	}
	undo("restore", before, 0, 1)
	undo("import", export, 2, 3)
	g.command("backup", after)
	// The rest of the undo reaches only the archive.
	undo("restore", before, 4)
	undo("import", export, 5)
	awaitArchived(2)
	g.server.Kill()

	successor := script.NewCluster(t, 3)
	g.command("restore", after, "--raft-data-dir", filepath.Join(successor.Dir(), "fastpaca-1"))
	g = &rig{*testnode.Attach(t, successor.URLs, successor.Start, settings), successor}
	g.command("promote")
	step("3")
	dialogue := func(user string) (texts []string) {
		for turn := 1; turn <= 3; turn++ {
			question := fmt.Sprintf("secret-of-%s %d", user, turn)
			texts = append(texts, question, "re: "+question)
		}
		return texts
	}
	require.Equal(t, dialogue("bob")[:5], g.Last().Texts(), "the model gets the turns from before the purge")
	requireChatsOf := func(user string) {
		ids := g.Listed("status=active&metadata[user]=" + user)
		require.Len(t, ids, chats/2)
		for _, id := range ids {
			require.Equal(t, dialogue(user), g.History(id), id)
		}
	}
	requireChatsOf("ann")
	awaitArchived(3)

	g.command("purge", "--metadata", "user=ann", "--wait")
	step("erased")
	requireChatsOf("bob")
	for place, text := range map[string]string{"the export": g.command("export"), "the tables": dumpTables(t, db)} {
		require.NotRegexp(t, `secret-of-ann|ann-\d`, text, place)
		require.Contains(t, text, "secret-of-bob", place)
	}
	filesWith := g.filesWithSecrets(t)
	require.Empty(t, filesWith["ann"])
	require.GreaterOrEqual(t, len(filesWith["bob"]), 3, "the search finds text that was not erased")
}
