package pg

import (
	"context"
	"testing"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/ring"
)

// TestErasedTextIsInNoColumn: a search through all tables finds the text of a message before it is
// erased, and nothing after.
func TestErasedTextIsInNoColumn(t *testing.T) {
	ctx := context.Background()
	s, _ := migrated(t)
	if err := s.MigrateContexts(ctx); err != nil {
		t.Fatal(err)
	}
	row := conformance.Row("a", 2)
	row.Message = []byte(`{"seq":2,"role":"Anna","id":"my secret","parts":[{"type":"text","text":"my secret"}],` +
		`"metadata":{"of":"my secret"},"token_count":2,"inserted_at":"2026-01-24T12:00:15.120Z"}`)
	if _, err := s.Put(ctx, []archive.Row{conformance.Row("a", 1), row, conformance.Row("a", 3)}); err != nil {
		t.Fatal(err)
	}
	found := func(text string) (n int) {
		t.Helper()
		err := s.pool.QueryRow(ctx, `SELECT count(*) FROM messages m
			WHERE m::text LIKE '%' || $1 || '%' OR convert_from(message, 'UTF8') LIKE '%' || $1 || '%'`, text).Scan(&n)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	if found("my secret") != 1 || found("Anna") != 1 {
		t.Fatal("the search does not find it")
	}
	if err := s.PurgeAll(ctx, archive.MessagePurge("a", []ring.Range{{From: 2, To: 2}})); err != nil {
		t.Fatal(err)
	}
	if found("my secret") != 0 || found("Anna") != 0 || found("word") != 2 {
		t.Fatal("it is still there, or more is gone")
	}
}
