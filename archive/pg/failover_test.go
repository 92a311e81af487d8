package pg

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
)

// After a failover, open connections can lead to a standby while new ones reach the primary. A
// database's default has the same effect, since a session keeps the one that it began with.
func TestReadOnlyConnectionsAreDropped(t *testing.T) {
	for name, write := range map[string]func(*Store) error{
		"put": func(s *Store) error {
			_, err := s.Put(t.Context(), []archive.Row{conformance.Row("a", 2)})
			return err
		},
		"purge": func(s *Store) error { return s.PurgeAll(t.Context(), archive.ContextPurge("a", 7)) },
	} {
		first, db := migrated(t)
		require.NoError(t, first.MigrateContexts(t.Context()))
		conformance.Put(t, first, []archive.Row{conformance.Row("a", 1)})
		server.Exec(t, "postgres", "ALTER DATABASE "+db+" SET default_transaction_read_only = on")
		s := open(t, server.URL(db))
		require.NoError(t, s.pool.Ping(t.Context()))
		server.Exec(t, "postgres", "ALTER DATABASE "+db+" RESET default_transaction_read_only")

		require.ErrorContains(t, write(s), "read-only", name)
		require.NoError(t, write(s), name)
	}
}
