package pg

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/ring"

	"github.com/stretchr/testify/require"
)

// urlOfRole logs in as the role that has the name of the database, and the password w.
func urlOfRole(db string) string {
	return strings.Replace(server.URL(db), "postgres:"+strings.ReplaceAll(testserver.Password, " ", "%20"), db+":w", 1)
}

func TestViewRespectsRowSecurity(t *testing.T) {
	oldView, _, _ := strings.Cut(createContexts, secureView)
	const tables = "messages, fastpaca_contexts, fastpaca_messages"
	for name, c := range map[string]struct {
		before, grant string // what exists when the server starts; what the reader may select
		visible       int    // of two rows, under a policy that allows one
	}{
		"new":                             {"", tables, 1},
		"of an older version":             {oldView, tables, 1},
		"with a reader of the view alone": {oldView, "fastpaca_messages", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s, db := migrated(t)
			grant := "GRANT SELECT ON " + c.grant + " TO " + db
			server.Exec(t, db, "CREATE ROLE "+db+" LOGIN PASSWORD 'w'")
			if c.before != "" {
				server.Exec(t, db, c.before, grant)
			}
			for range 2 {
				require.NoError(t, s.MigrateContexts(t.Context()))
			}
			server.Exec(t, db, grant)
			conformance.Put(t, s, []archive.Row{conformance.Row("a", 1), conformance.Row("b", 1)})
			reader := open(t, urlOfRole(db))
			count := func(s *Store) (n int) {
				require.NoError(t, s.pool.QueryRow(t.Context(), "SELECT count(*) FROM fastpaca_messages").Scan(&n))
				return n
			}
			require.Equal(t, 2, count(reader))
			server.Exec(t, db, "ALTER TABLE messages ENABLE ROW LEVEL SECURITY")
			require.Zero(t, count(reader))
			server.Exec(t, db, "CREATE POLICY own ON messages USING (context_id = 'a')")
			require.Equal(t, c.visible, count(reader))
			require.Equal(t, 2, count(s), "the owner")
		})
	}
}

// TestPurgeUnderRowSecurity checks that rows that a policy hides do not count as deleted.
func TestPurgeUnderRowSecurity(t *testing.T) {
	owner, db := migrated(t)
	require.NoError(t, owner.MigrateContexts(t.Context()))
	conformance.Put(t, owner, []archive.Row{conformance.Row("a", 1)})
	server.Exec(t, db, "CREATE ROLE "+db+" LOGIN PASSWORD 'w'", "GRANT ALL ON ALL TABLES IN SCHEMA public TO "+db,
		"ALTER TABLE messages ENABLE ROW LEVEL SECURITY")
	s := open(t, urlOfRole(db))
	for _, err := range []error{s.PurgeAll(t.Context(), archive.ContextPurge("a", 5)), s.PurgeAll(t.Context(), archive.MessagePurge("a", []ring.Range{{From: 1, To: 1}}))} {
		require.ErrorIs(t, err, archive.ErrDenied)
		require.ErrorContains(t, err, "BYPASSRLS")
	}
}

// TestDocumentedGrants runs the SQL of docs/archive.md on a database that grants nothing to PUBLIC.
func TestDocumentedGrants(t *testing.T) {
	page, err := os.ReadFile("../../docs/archive.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```sql\n(CREATE ROLE.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, 2)
	for i, name := range []string{"the server creates the tables", "an administrator does"} {
		t.Run(name, func(t *testing.T) {
			db, ctx := server.NewDatabase(t), t.Context()
			server.Exec(t, db, "REVOKE ALL ON DATABASE "+db+" FROM PUBLIC", "REVOKE ALL ON SCHEMA public FROM PUBLIC")
			if i == 1 {
				applyByHand(t, db)
			}
			server.Exec(t, db, strings.NewReplacer("fastpaca", db, "chats", db, "'...'", "'w'").Replace(blocks[i][1]))
			s := open(t, urlOfRole(db))
			require.NoError(t, s.MigrateContexts(ctx))
			require.NoError(t, s.Claim(ctx, "one", ""))
			require.ErrorIs(t, s.Claim(ctx, "two", ""), archive.ErrConflict)
			for _, context := range []string{"a", conformance.Born("a", 5)} {
				for seq := range uint64(2) { // the second batch repeats a row
					conformance.Put(t, s, []archive.Row{conformance.Row(context, 1), conformance.Row(context, 2), conformance.Row(context, 3)}[:seq+2])
					putContext(t, s, archive.ContextRow{ID: "a", Status: "active", LastSeq: seq})
				}
				require.NoError(t, s.PurgeAll(ctx, archive.MessagePurge(context, []ring.Range{{From: 1, To: 1}})))
				_, born := archive.Birth(context)
				require.NoError(t, s.PurgeAll(ctx, archive.ContextPurge("a", born+5)))
			}
			var left int
			require.NoError(t, s.pool.QueryRow(ctx, "SELECT count(*) FROM fastpaca_messages").Scan(&left))
			require.Zero(t, left)
		})
	}
}

func applyByHand(t *testing.T, db string) {
	for _, dir := range []string{"migrations/", "migrations/optional/"} {
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, f := range files {
			if !f.IsDir() {
				sql, err := os.ReadFile(dir + f.Name())
				require.NoError(t, err)
				server.Exec(t, db, string(sql))
			}
		}
	}
}
