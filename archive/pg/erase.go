package pg

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/ring"
)

// erasePage is what one transaction of eraseMessages reads: an answer that grew under one id may have
// hundreds of long versions.
var erasePage = archive.Page{Rows: 1000, Bytes: 4 << 20}

// takeRows deletes rows of the context that was born at $3, 0 for one without a birth. So a node
// that has not heard of a purge does nothing to the next context with this id.
const takeRows = `DELETE FROM messages WHERE context_id = $1 AND seq = ANY ($2)
		AND $3 = coalesce((SELECT born FROM fastpaca_births WHERE context_id = $1), 0)
	RETURNING seq`

// eraseMessages carries out an archive.MessagePurge. It deletes and inserts, so that it needs no
// right to update.
func (s *Store) eraseMessages(ctx context.Context, name string, seqs []ring.Range) error {
	for _, r := range seqs {
		for from := r.From; from <= r.To; {
			var page []archive.Row // those that are not erased
			next := r.To + 1       // where the next page begins
			err := s.Read(ctx, name, from, r.To, erasePage, func(row *archive.Row) error {
				if erased := archive.Erased(*row); !bytes.Equal(erased.Message, row.Message) {
					page = append(page, erased)
				}
				next = row.Seq + 1
				return nil
			})
			if err != nil {
				return err
			}
			if len(page) > 0 {
				if err := s.swap(ctx, name, page); err != nil {
					return s.failed("erasing messages", ctx, err)
				}
			}
			from = next
		}
	}
	return nil
}

// swap puts rows in the place of those with the same seqs, as far as there are any.
func (s *Store) swap(ctx context.Context, name string, rows []archive.Row) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	id, born := archive.Birth(name)
	seqs := make([]int64, len(rows))
	for i := range rows {
		seqs[i] = int64(rows[i].Seq)
	}
	err := pgx.BeginTxFunc(ctx, s.pool, durable, func(tx pgx.Tx) error {
		taken, err := tx.Query(ctx, takeRows, id, seqs, int64(born))
		if err != nil {
			return err
		}
		there, err := pgx.CollectRows(taken, pgx.RowTo[int64])
		if err != nil {
			return err
		}
		rows := slices.DeleteFunc(slices.Clone(rows), func(r archive.Row) bool { return !slices.Contains(there, int64(r.Seq)) })
		if len(rows) == 0 {
			return nil
		}
		_, err = tx.Conn().PgConn().CopyFrom(ctx, &encoder{rows: rows}, fmt.Sprintf(copyRows, "messages"))
		return err
	})
	return missingRight("messages", err)
}
