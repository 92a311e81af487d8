package pg

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
)

var _ archive.Purger = (*Store)(nil)

// purgedIDs selects those of the ids $1 whose rows are not of a context born at $2 or later. It is a
// part of each statement, so that births and rows are those of one moment: a node that does not know
// yet that it leads no more may delete, too.
const purgedIDs = `SELECT p.id FROM unnest($1::text[], $2::bigint[]) p(id, purge)
		WHERE NOT EXISTS (SELECT FROM fastpaca_births WHERE context_id = p.id AND born >= p.purge)`

// deleteRows deletes the first rows of purgedIDs. ANY keeps the planner from scanning the table.
const deleteRows = `DELETE FROM messages WHERE context_id = ANY($1::text[]) AND (context_id, seq) IN (
		SELECT context_id, seq FROM (` + purgedIDs + `) purged,
			LATERAL (SELECT context_id, seq FROM messages WHERE context_id = purged.id ORDER BY seq LIMIT 5000) portion
		LIMIT 5000)`

const deleteBirths = `DELETE FROM fastpaca_births USING unnest($1::text[], $2::bigint[]) p(id, purge)
		WHERE context_id = p.id AND born < p.purge`

const deleteListed = `DELETE FROM fastpaca_contexts WHERE id = ANY(ARRAY(` + purgedIDs + `))`

// purgeContexts bounds the ids of one statement.
const purgeContexts = 500

// PurgeAll implements archive.Purger.
func (s *Store) PurgeAll(ctx context.Context, purges ...archive.Purge) error {
	for part := range slices.Chunk(purges, purgeContexts) {
		if err := s.purgePart(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// purgePart carries out purges. Those of whole contexts share their transactions.
func (s *Store) purgePart(ctx context.Context, purges []archive.Purge) error {
	if err := s.seesAllRows(ctx); err != nil {
		return err
	}
	var ids []string
	var before []uint64
	for _, x := range purges {
		if x.Whole() {
			ids = append(ids, x.ID)
			before = append(before, x.Before)
		} else if err := s.eraseMessages(ctx, archive.Named(x.ID, x.Born), x.Seqs); err != nil {
			return err
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return s.failed("deleting a purged context", ctx, s.erase(ctx, ids, before))
}

// seesAllRows fails if row security applies to our role. A DELETE would then succeed without
// touching the rows that a policy hides, and the receipt would say done.
func (s *Store) seesAllRows(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	var filtered bool
	err := s.pool.QueryRow(ctx, "SELECT row_security_active('messages')").Scan(&filtered)
	if filtered {
		err = fmt.Errorf("%w: row security on messages applies to its role; make the role the table's owner, or give it BYPASSRLS",
			archive.ErrDenied)
	}
	return s.failed("checking row security", ctx, err)
}

// erase deletes all rows of contexts with these ids that were born before. Each portion is a
// transaction with a timeout of its own, so that a context of any length comes to its end.
func (s *Store) erase(ctx context.Context, ids []string, before []uint64) error {
	for {
		n, err := s.deleteFrom(ctx, "messages", deleteRows, ids, before)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
	}
	if _, err := s.deleteFrom(ctx, "fastpaca_births", deleteBirths, ids, before); err != nil {
		return err
	}
	var listed bool
	if err := s.pool.QueryRow(ctx, "SELECT to_regclass('fastpaca_contexts') IS NOT NULL").Scan(&listed); err != nil || !listed {
		return err
	}
	_, err := s.deleteFrom(ctx, "fastpaca_contexts", deleteListed, ids, before)
	return err
}

// deleteFrom carries out one of erase's statements.
func (s *Store) deleteFrom(ctx context.Context, table, sql string, ids []string, before []uint64) (n int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	indexes := make([]int64, len(before)) // the driver has no type for []uint64
	for i, index := range before {
		indexes[i] = int64(index)
	}
	err = pgx.BeginTxFunc(ctx, s.pool, durable, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, sql, ids, indexes)
		n = tag.RowsAffected()
		return err
	})
	return n, missingRight(table, err)
}

// missingRight says which right, or which table, a deletion lacks.
func missingRight(table string, err error) error {
	switch pgCode(err) {
	case "42501":
		return fmt.Errorf("%w: GRANT SELECT, DELETE ON %s, and SELECT, INSERT, UPDATE, DELETE ON fastpaca_births, to its role: %w",
			archive.ErrDenied, table, err)
	case "42P01":
		return fmt.Errorf("%w: %s: %w", archive.ErrNotReady, birthsRemedy, err)
	}
	return err
}
