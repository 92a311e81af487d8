package peers

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// FullText is an index of messages in Postgres, for the comparison with search and recall.
type FullText struct{ conn *pgx.Conn }

// fullTextSchema turns parallel queries off, so that one process does all the work.
const fullTextSchema = `
	SET max_parallel_workers_per_gather = 0;
	SET jit = off;
	CREATE TABLE texts (owner text, body text, words tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED);
	CREATE INDEX ON texts (owner);
	CREATE INDEX ON texts USING gin (words)`

// fullTextQuery matches any word of a text, as our search does. plainto_tsquery alone would demand all.
const fullTextQuery = `
	WITH q AS MATERIALIZED (SELECT replace(plainto_tsquery('english', $2)::text, ' & ', ' | ')::tsquery AS terms)
	SELECT body FROM texts, q WHERE owner = $1 AND words @@ terms ORDER BY ts_rank(words, terms, 1) DESC LIMIT $3`

// NewFullText creates the index in an empty database. Each row has an owner and a text.
func NewFullText(ctx context.Context, url string, rows [][]any) (*FullText, error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return nil, err
	}
	f := &FullText{conn}
	if err := f.fill(ctx, rows); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (f *FullText) fill(ctx context.Context, rows [][]any) error {
	if _, err := f.conn.Exec(ctx, fullTextSchema); err != nil {
		return err
	}
	if _, err := f.conn.CopyFrom(ctx, pgx.Identifier{"texts"}, []string{"owner", "body"}, pgx.CopyFromRows(rows)); err != nil {
		return err
	}
	_, err := f.conn.Exec(ctx, "VACUUM ANALYZE texts")
	return err
}

// PID returns the process that serves the queries.
func (f *FullText) PID() int { return int(f.conn.PgConn().PID()) }

// Find reads the texts of an owner that match a query best. It fails if there is none.
func (f *FullText) Find(ctx context.Context, owner, query string, limit int) error {
	result, err := f.conn.Exec(ctx, fullTextQuery, owner, query, limit)
	if err == nil && result.RowsAffected() == 0 {
		return errors.New("postgres: nothing matches " + query)
	}
	return err
}

// Close closes the connection.
func (f *FullText) Close() error { return f.conn.Close(context.Background()) }
