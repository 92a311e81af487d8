package pg

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/archive/testserver"
)

func TestPurges(t *testing.T) {
	conformance.RunPurges(t, func(t *testing.T) *conformance.Place {
		s, db := migrated(t)
		if err := s.MigrateContexts(context.Background()); err != nil {
			t.Fatal(err)
		}
		return &conformance.Place{
			Open:  func() archive.Store { return open(t, server.URL(db)) },
			Lossy: func(seed uint64) (archive.Store, func()) { return lossy(t, db, seed) },
		}
	})
}

// TestPurgeWithoutRights: a role that may only archive is told what it lacks, and archives on. What
// needs the missing table waits by itself.
func TestPurgeWithoutRights(t *testing.T) {
	ctx := context.Background()
	_, db := migrated(t)
	server.Exec(t, db, "CREATE ROLE "+db+" LOGIN PASSWORD 'w'", "GRANT SELECT, INSERT ON messages TO "+db, "GRANT SELECT ON fastpaca_schema TO "+db)
	secret := strings.ReplaceAll(testserver.Password, " ", "%20")
	s := open(t, strings.Replace(server.URL(db), "postgres:"+secret, db+":w", 1))
	if _, err := s.Put(ctx, []archive.Row{conformance.Row("a", 1)}); err != nil {
		t.Fatal(err)
	}
	fails := func(kind error, text string) {
		t.Helper()
		if err := s.PurgeAll(ctx, archive.ContextPurge("a", 5)); !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
			t.Fatal(err)
		}
		born := conformance.Row(conformance.Born("b", 3), 1)
		var row *archive.RowError
		if _, err := s.Put(ctx, []archive.Row{conformance.Row("a", 2), born}); !errors.As(err, &row) || row.Context != born.Context || !errors.Is(err, kind) {
			t.Fatal(err)
		}
	}
	fails(archive.ErrNotReady, "births.sql")
	server.Exec(t, db, createContexts)
	if err := s.MigrateContexts(ctx); err != nil {
		t.Error("it may not create the table of births, but the contexts can be listed:", err)
	}
	server.Exec(t, db, createBirths)
	fails(archive.ErrDenied, "GRANT SELECT, DELETE ON messages")
	server.Exec(t, db, "GRANT DELETE ON messages TO "+db, "GRANT SELECT, INSERT, UPDATE, DELETE ON fastpaca_births, fastpaca_contexts TO "+db)
	if err := s.PurgeAll(ctx, archive.ContextPurge("a", 5)); err != nil {
		t.Fatal(err)
	}
	got, err := conformance.ReadAll(ctx, s, "a", 1, 9, archive.Page{Rows: 9, Bytes: 1 << 20})
	if err != nil || len(got) != 0 {
		t.Error(len(got), err)
	}
}
