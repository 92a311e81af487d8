package pg

import (
	"context"
	_ "embed"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/shard/state"
)

//go:embed migrations/optional/notes.sql
var createNotes string

var _ archive.Recoverable = (*Store)(nil)

// recoverPage bounds the notes or contexts that one query returns.
const recoverPage = 500

// collect runs a query under the store's timeout, and returns its rows.
func collect[T any](ctx context.Context, s *Store, sql string, args ...any) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	rows, err := s.pool.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}

// Owner implements archive.Recoverable.
func (s *Store) Owner(ctx context.Context) (string, error) {
	rows, err := collect[struct{ ID string }](ctx, s, "SELECT id FROM fastpaca_cluster")
	if unusable(err) || err == nil && len(rows) == 0 {
		return "", nil
	} else if err != nil {
		return "", s.failed("checking the archive's owner", ctx, err)
	}
	return rows[0].ID, nil
}

type note struct {
	Key   string
	Value []byte
}

func (s *Store) notesFailed(ctx context.Context, err error) error {
	if unusable(err) {
		return archive.ErrNoNotes
	}
	return s.failed("using fastpaca_notes", ctx, err)
}

// Note implements archive.Notebook.
func (s *Store) Note(ctx context.Context, key string) ([]byte, error) {
	rows, err := collect[note](ctx, s, "SELECT key, value FROM fastpaca_notes WHERE key = $1", key)
	if err != nil || len(rows) == 0 {
		return nil, s.notesFailed(ctx, err)
	}
	return rows[0].Value, nil
}

// changeNotes runs a statement durably, and reports whether it changed a row.
func (s *Store) changeNotes(ctx context.Context, sql string, args ...any) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	err = pgx.BeginTxFunc(ctx, s.pool, durable, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, sql, args...)
		changed = tag.RowsAffected() > 0
		return err
	})
	return changed && err == nil, s.notesFailed(ctx, err)
}

// SetNote implements archive.Notebook.
func (s *Store) SetNote(ctx context.Context, key string, value []byte) error {
	_, err := s.changeNotes(ctx, "INSERT INTO fastpaca_notes VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value", key, value)
	return err
}

// SwapNote implements archive.Notebook.
func (s *Store) SwapNote(ctx context.Context, key string, old, value []byte) (bool, error) {
	if old == nil {
		return s.changeNotes(ctx, "INSERT INTO fastpaca_notes VALUES ($1, $2) ON CONFLICT DO NOTHING", key, value)
	}
	return s.changeNotes(ctx, "UPDATE fastpaca_notes SET value = $2 WHERE key = $1 AND value = $3", key, value, old)
}

// Notes implements archive.Notebook.
func (s *Store) Notes(ctx context.Context, from, to string, f func(key string, value []byte) error) error {
	for after := ""; ; {
		rows, err := collect[note](ctx, s,
			"SELECT key, value FROM fastpaca_notes WHERE key >= $1 AND key < $2 AND key > $3 ORDER BY key LIMIT $4", from, to, after, recoverPage)
		if err != nil || len(rows) == 0 {
			return s.notesFailed(ctx, err)
		}
		for _, n := range rows {
			if err := f(n.Key, n.Value); err != nil {
				return err
			}
			after = n.Key
		}
	}
}

// DropNotes implements archive.Notebook.
func (s *Store) DropNotes(ctx context.Context, from, to string) error {
	_, err := s.changeNotes(ctx, "DELETE FROM fastpaca_notes WHERE key >= $1 AND key < $2", from, to)
	return err
}

// listContexts skips from one id to the next in the primary key, so its cost follows the number of
// contexts and not that of their messages. It reads ttl_seconds as listRows does.
const listContexts = `WITH RECURSIVE ids (id, n) AS (
		SELECT (SELECT min(context_id) FROM messages WHERE context_id > $1), 1
		UNION ALL
		SELECT (SELECT min(context_id) FROM messages WHERE context_id > ids.id), n + 1 FROM ids WHERE ids.id IS NOT NULL AND n < $2)
	SELECT ids.id, (SELECT max(seq) FROM messages WHERE context_id = ids.id), coalesce(b.born, 0),
		coalesce(c.metadata::text, ''), coalesce(c.status = 'tombstoned', false),
		coalesce((extract(epoch FROM c.created_at) * 1000)::bigint, 0), coalesce((to_jsonb(c) ->> 'ttl_seconds')::bigint, 0)
	FROM ids LEFT JOIN fastpaca_births b ON b.context_id = ids.id LEFT JOIN fastpaca_contexts c ON c.id = ids.id
	WHERE ids.id IS NOT NULL ORDER BY n`

// listQuery returns listContexts with an empty relation for each optional table that is missing.
func (s *Store) listQuery(ctx context.Context) (string, error) {
	sql := listContexts
	for table, columns := range map[string]string{
		"fastpaca_births":   `''::text COLLATE "C" AS context_id, 0::bigint AS born`,
		"fastpaca_contexts": `''::text COLLATE "C" AS id, '{}'::jsonb AS metadata, ''::text AS status, now() AS created_at`,
	} {
		if _, err := collect[struct{ One int }](ctx, s, "SELECT 1 FROM "+table+" LIMIT 0"); unusable(err) {
			sql = strings.Replace(sql, table, "(SELECT "+columns+" WHERE false)", 1)
		} else if err != nil {
			return "", err
		}
	}
	return sql, nil
}

// List implements archive.Recoverable.
func (s *Store) List(ctx context.Context, after string, f func(c *archive.Listed) error) error {
	type listed struct {
		ID         string
		Last, Born uint64
		Metadata   string
		Deleted    bool
		CreatedMs  int64
		TTL        uint64
	}
	sql, err := s.listQuery(ctx)
	after = archive.ContextID(after)
	for err == nil {
		var rows []listed
		if rows, err = collect[listed](ctx, s, sql, after, recoverPage); len(rows) == 0 {
			break
		}
		for _, r := range rows {
			c := archive.Listed{Name: archive.Named(r.ID, r.Born), Last: r.Last, CreatedMs: r.CreatedMs}
			// A row from the middle of a restore has only placeholders (archive.ContextRow.Loading).
			if r.Metadata != "" && !state.IsLoading(r.Deleted, []byte(r.Metadata)) {
				c.Metadata = []byte(r.Metadata)
				c.Deleted = r.Deleted
				c.TTLSeconds = r.TTL
			}
			if err := f(&c); err != nil {
				return err
			}
			after = r.ID
		}
	}
	return s.failed("listing contexts", ctx, err)
}
