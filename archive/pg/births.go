package pg

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
)

// Births (archive.Purger). The rows of a context with a birth count only while fastpaca_births has
// that birth for its id. It comes there in the transaction that stores the context's first rows. So
// whatever older state Postgres comes back with, its rows and births belong together.

//go:embed migrations/optional/births.sql
var createBirths string

// birth is a context with a birth, for json_to_recordset.
type birth struct {
	ID   string `json:"id"`
	Born uint64 `json:"born"`
}

// claimBirths notes the births of contexts that are about to store rows. It returns those that may
// not store them yet: later tells that the rows are of a newer context, else they are of an older.
const claimBirths = `WITH mine AS (SELECT id COLLATE "C" AS id, born FROM json_to_recordset($1::json) AS n (id text, born bigint)),
	claimed AS (INSERT INTO fastpaca_births AS b (context_id, born)
		SELECT id, born FROM mine
		WHERE NOT EXISTS (SELECT FROM fastpaca_births o WHERE o.context_id = mine.id AND o.born >= mine.born) ORDER BY id
		ON CONFLICT (context_id) DO UPDATE SET born = excluded.born WHERE b.born < excluded.born RETURNING context_id)
	SELECT * FROM (SELECT id, born, EXISTS (
			SELECT FROM fastpaca_births o WHERE o.context_id = mine.id AND o.born > mine.born) AS later FROM mine) m
	WHERE later OR id IN (SELECT context_id FROM claimed) AND EXISTS (SELECT FROM messages WHERE context_id = id)`

// staleError says that there are rows of purged contexts where others are to be stored.
type staleError []birth

func (e staleError) Error() string { return "there are rows of purged contexts" }

// claim has the rows of contexts with a birth belong to these. rows are sorted.
func claim(ctx context.Context, tx pgx.Tx, rows []archive.Row) error {
	var mine []birth
	names := map[birth]*archive.Row{}
	for i := range rows {
		if i > 0 && rows[i].Context == rows[i-1].Context {
			continue
		}
		if id, born := archive.Birth(rows[i].Context); born != 0 {
			mine = append(mine, birth{id, born})
			names[birth{id, born}] = &rows[i]
		}
	}
	if len(mine) == 0 {
		return nil
	}
	asked, _ := json.Marshal(mine) // strings and numbers do not fail
	result, err := tx.Query(ctx, claimBirths, string(asked))
	if err != nil {
		return withoutBirths(err, names[mine[0]])
	}
	var stale staleError
	var b birth
	var later bool
	_, err = pgx.ForEachRow(result, []any{&b.ID, &b.Born, &later}, func() error {
		if row := names[b]; later {
			return &archive.ConflictError{Context: row.Context, Seq: row.Seq}
		}
		stale = append(stale, b)
		return nil
	})
	if err != nil {
		return withoutBirths(err, names[mine[0]])
	}
	if len(stale) > 0 {
		return stale
	}
	return nil
}

// withoutBirths has only contexts with a birth wait where the table of births cannot be used.
func withoutBirths(err error, row *archive.Row) error {
	if !unusable(err) {
		return err
	}
	_, kind := classify(pgCode(err))
	return &archive.RowError{Context: row.Context, Seq: row.Seq, Err: fmt.Errorf("%w (%s): %w", kind, birthsRemedy, err)}
}

const birthsRemedy = "apply archive/pg/migrations/optional/births.sql, and grant SELECT, INSERT, UPDATE, DELETE on fastpaca_births"

// unusable says whether err comes from a missing table, or from missing rights.
func unusable(err error) bool {
	code := pgCode(err)
	return code == "42P01" || code == "42501"
}

// replacing runs put, and once more without the rows of purged contexts if there are some.
func (s *Store) replacing(ctx context.Context, put func() error) error {
	err := put()
	var stale staleError
	if !errors.As(err, &stale) {
		return err
	}
	for _, b := range stale {
		if err := s.erase(ctx, []string{b.ID}, []uint64{b.Born}); err != nil {
			return err
		}
	}
	return put()
}
