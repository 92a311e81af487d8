package pg

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
)

// putContext stores a row that the table lacks, or has with other values.
func putContext(t *testing.T, s *Store, row archive.ContextRow) {
	t.Helper()
	outdated, err := s.OutdatedContexts(t.Context(), []archive.ContextRow{row}, archive.AllColumns)
	require.NoError(t, err)
	require.Len(t, outdated, 1)
	row.Replaces = outdated[0].Version
	stored, err := s.PutContexts(t.Context(), []archive.ContextRow{row})
	require.NoError(t, err)
	require.Equal(t, 1, stored)
}

func TestRowOfAnUnfinishedRestore(t *testing.T) {
	s, _ := migrated(t)
	require.NoError(t, s.MigrateContexts(t.Context()))
	conformance.Put(t, s, []archive.Row{conformance.Row("a", 1)})
	row := archive.ContextRow{ID: "a", Status: "tombstoned", Metadata: []byte(`{"fastpaca_restoring":"1f"}`), CreatedMs: 5}
	putContext(t, s, row)

	var listed []archive.Listed
	require.NoError(t, s.List(t.Context(), "", func(c *archive.Listed) error {
		listed = append(listed, *c)
		return nil
	}))
	require.Equal(t, []archive.Listed{{Name: "a", Last: 1, CreatedMs: 5}}, listed)

	outdated, err := s.OutdatedContexts(t.Context(), []archive.ContextRow{row}, archive.IndexColumns)
	require.NoError(t, err)
	require.Len(t, outdated, 1, "although all columns of the index are equal")
}
