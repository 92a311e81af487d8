package pg

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
)

// selectNewest looks each context up by the primary key, from its tip downwards.
const selectNewest = `SELECT coalesce((SELECT m.seq FROM messages m WHERE m.context_id = t."Context" AND m.seq <= t."Seq"
		ORDER BY m.seq DESC LIMIT 1), 0)
	FROM ROWS FROM (json_to_recordset($1::json) AS ("Context" text, "Seq" bigint)) WITH ORDINALITY AS t ORDER BY ordinality`

// selectBorn is selectNewest for contexts of which some have a birth.
var selectBorn = strings.NewReplacer(`AND m.seq <= t."Seq"`, `AND m.seq <= t."Seq"
		AND (t."Born" = 0 OR EXISTS (SELECT FROM fastpaca_births b WHERE b.context_id = t."Context" COLLATE "C" AND b.born = t."Born"))`,
	`"Seq" bigint`, `"Seq" bigint, "Born" bigint`).Replace(selectNewest)

// Newest implements archive.Store.
func (s *Store) Newest(ctx context.Context, tips []archive.Tip) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return s.failed("checking which messages are stored", ctx, newest(ctx, s.pool, tips))
}

// querier is a pool or a transaction.
type querier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

func newest(ctx context.Context, from querier, tips []archive.Tip) error {
	if len(tips) == 0 {
		return nil
	}
	type bornTip struct {
		archive.Tip
		Born uint64
	}
	sql, asked := selectNewest, make([]bornTip, len(tips))
	for i, tip := range tips {
		asked[i] = bornTip{Tip: tip}
		if asked[i].Context, asked[i].Born = archive.Birth(tip.Context); asked[i].Born != 0 {
			sql = selectBorn
		}
	}
	list, _ := json.Marshal(asked) // strings and numbers do not fail
	rows, err := from.Query(ctx, sql, string(list))
	if err != nil {
		return err
	}
	stored, err := pgx.CollectRows(rows, pgx.RowTo[uint64])
	if err != nil {
		return err
	}
	for i, seq := range stored {
		tips[i].Seq = seq
	}
	return nil
}

// standing returns ErrLost if one of the rows is gone. In the transaction that stores what follows
// them, so that both are of the same server.
func standing(ctx context.Context, tx pgx.Tx, after []archive.Tip) error {
	stored := slices.Clone(after)
	if err := newest(ctx, tx, stored); err != nil {
		return err
	}
	if !slices.Equal(stored, after) {
		return archive.ErrLost
	}
	return nil
}
