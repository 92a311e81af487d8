package pg

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
)

// TestContextsOfEarlierRelease uses the table of contexts without ttl_seconds, and migrates it.
func TestContextsOfEarlierRelease(t *testing.T) {
	ctx := context.Background()
	s, db := migrated(t)
	list := func() (rows []archive.ContextRow) {
		require.NoError(t, s.ListContexts(ctx, "", func(r *archive.ContextRow) error {
			rows = append(rows, *r)
			return nil
		}))
		return rows
	}
	conformance.Put(t, s, []archive.Row{conformance.Row("a", 1)})
	listedTTL := func() (seconds uint64) {
		require.NoError(t, s.List(ctx, "", func(c *archive.Listed) error {
			seconds = c.TTLSeconds
			return nil
		}))
		return seconds
	}
	require.Empty(t, list(), "the table is optional")
	require.Zero(t, listedTTL())
	require.NoError(t, s.MigrateContexts(ctx))
	server.Exec(t, db, "ALTER TABLE fastpaca_contexts DROP COLUMN ttl_seconds")

	row := archive.ContextRow{ID: "a", Metadata: []byte(`{"user": "u1"}`), Status: "active", CreatedMs: 1798312075679, UpdatedMs: 1798312075681}
	withTTL := row
	withTTL.HasTTL, withTTL.TTLSeconds = true, 60
	putContext(t, s, withTTL)
	require.Equal(t, []archive.ContextRow{row}, list())
	require.Zero(t, listedTTL())

	require.NoError(t, s.MigrateContexts(ctx))
	putContext(t, s, withTTL)
	require.Equal(t, []archive.ContextRow{withTTL}, list())
	require.Equal(t, withTTL.TTLSeconds, listedTTL())
}
