package pg

import (
	"context"
	_ "embed"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/shard/state"
)

//go:embed migrations/optional/contexts.sql
var createContexts string

// secureView is the last statement of createContexts. It makes the view respect row security.
var secureView = createContexts[strings.LastIndex(createContexts, "DO $$"):]

var (
	_ archive.ContextStore  = (*Store)(nil)
	_ archive.ContextLister = (*Store)(nil)
)

// MigrateContexts implements archive.ContextStore, and makes the table of births, too. A table that
// exists only gets the column for TTLs.
func (s *Store) MigrateContexts(ctx context.Context) error {
	if err := s.Migrate(ctx); err != nil { // the view needs messages
		return err
	}
	if err := s.createOptional(ctx, "fastpaca_births", createBirths); err != nil && !unusable(err) {
		return s.failed("creating fastpaca_births", ctx, err)
	} // without the right to create it the contexts are still listed: purges tell what they need
	if err := s.createOptional(ctx, "fastpaca_contexts", createContexts); err != nil {
		return s.failed("creating fastpaca_contexts", ctx, err)
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	if err := s.addTTL(ctx); err != nil {
		return s.failed("adding ttl_seconds to fastpaca_contexts", ctx, err)
	}
	// One implicit transaction. Only the view's owner may change it; docs/archive.md tells others.
	_, err := s.pool.Exec(ctx, "SELECT pg_advisory_xact_lock("+strconv.FormatInt(schemaLock, 10)+");"+secureView)
	if unusable(err) {
		return nil
	}
	return s.failed("securing fastpaca_messages", ctx, err)
}

// createOptional makes a table where there is none.
func (s *Store) createOptional(ctx context.Context, table, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock($1)", schemaLock); err != nil {
			return err
		}
		var exists bool
		err := tx.QueryRow(ctx, "SELECT to_regclass($1) IS NOT NULL", table).Scan(&exists)
		if err == nil && !exists {
			_, err = tx.Exec(ctx, sql)
		}
		return err
	})
}

// putContexts gets the versions that it may replace in $2, by id. A row's version is its xmin, the
// transaction that wrote it, so the table needs no column for it and older releases change it too.
// The parts in braces are for a table with ttl_seconds.
const putContexts = `INSERT INTO fastpaca_contexts AS c (id, metadata, status, created_at, updated_at, last_seq{, ttl_seconds})
	SELECT id, metadata, status, to_timestamp(created / 1000.0), to_timestamp(updated / 1000.0), last_seq{, ttl}
	FROM json_to_recordset($1::json)
		AS n (id text, metadata jsonb, status text, created bigint, updated bigint, last_seq bigint, ttl bigint)
	ORDER BY id COLLATE "C"
	ON CONFLICT (id) DO UPDATE SET metadata = excluded.metadata, status = excluded.status, created_at = excluded.created_at,
		updated_at = excluded.updated_at, last_seq = excluded.last_seq{, ttl_seconds = excluded.ttl_seconds}
	WHERE c.xmin::text = $2::jsonb ->> c.id`

var ttlParts = regexp.MustCompile(`\{([^}]*)\}`)

// PutContexts implements archive.ContextStore.
func (s *Store) PutContexts(ctx context.Context, rows []archive.ContextRow) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	sql, err := s.forTable(ctx, putContexts)
	if err != nil {
		return 0, s.failed("storing contexts", ctx, err)
	}
	versions := make(map[string]string, len(rows))
	for i := range rows {
		versions[rows[i].ID] = rows[i].Replaces
	}
	encoded, _ := json.Marshal(versions) // strings do not fail
	tag, err := s.pool.Exec(ctx, sql, string(encodeContexts(rows)), string(encoded))
	return int(tag.RowsAffected()), s.failed("storing contexts", ctx, err)
}

// forTable returns sql with its parts in braces if the table has ttl_seconds, and otherwise without them.
func (s *Store) forTable(ctx context.Context, sql string) (string, error) {
	hasTTL, err := s.hasTTL(ctx)
	if hasTTL {
		return ttlParts.ReplaceAllString(sql, "$1"), err
	}
	return ttlParts.ReplaceAllString(sql, ""), err
}

// outdatedContexts compares all columns if $2 is true. The LIMIT makes it look each row up by its
// key: a plain join could scan the table for every batch.
const outdatedContexts = `SELECT n.ordinality - 1, coalesce(o.version, ''),
		(NOT o.loading AND (o.updated_at > to_timestamp(n.updated / 1000.0) OR o.last_seq > n.last_seq)) IS TRUE
	FROM ROWS FROM (json_to_recordset($1::json)
		AS (id text, metadata jsonb, status text, created bigint, updated bigint, last_seq bigint, ttl bigint)) WITH ORDINALITY AS n
	LEFT JOIN LATERAL (SELECT metadata, status, created_at, updated_at, last_seq{, ttl_seconds}, xmin::text AS version,
			status = 'tombstoned' AND metadata ? '` + state.LoadField + `' AS loading
		FROM fastpaca_contexts WHERE id = n.id COLLATE "C" LIMIT 1) o ON true
	WHERE ((o.status, o.updated_at, o.last_seq)
			= (n.status, to_timestamp(n.updated / 1000.0), n.last_seq){ AND o.ttl_seconds IS NOT DISTINCT FROM n.ttl}
		AND CASE WHEN $2::boolean THEN (o.metadata, o.created_at) = (n.metadata, to_timestamp(n.created / 1000.0))
			ELSE NOT o.loading END) IS NOT TRUE`

// OutdatedContexts implements archive.ContextStore.
func (s *Store) OutdatedContexts(ctx context.Context, rows []archive.ContextRow, columns archive.Comparison) ([]archive.OutdatedRow, error) {
	var found []archive.OutdatedRow
	sql, err := s.forTable(ctx, outdatedContexts)
	if err == nil {
		found, err = collect[archive.OutdatedRow](ctx, s, sql, string(encodeContexts(rows)), columns == archive.AllColumns)
	}
	return found, s.failed("comparing contexts", ctx, err)
}

// listRows reads ttl_seconds through to_jsonb, because the column may be missing.
const listRows = `SELECT id, metadata::text, status, (extract(epoch FROM created_at) * 1000)::bigint,
		(extract(epoch FROM updated_at) * 1000)::bigint, last_seq, coalesce((to_jsonb(c) ->> 'ttl_seconds')::bigint, -1)
	FROM fastpaca_contexts c WHERE id > $1 ORDER BY id LIMIT $2`

// ListContexts implements archive.ContextLister.
func (s *Store) ListContexts(ctx context.Context, after string, f func(row *archive.ContextRow) error) error {
	type listed struct {
		ID, Metadata, Status string
		CreatedMs, UpdatedMs int64
		LastSeq              uint64
		TTL                  int64
	}
	for {
		rows, err := collect[listed](ctx, s, listRows, after, recoverPage)
		if unusable(err) {
			return nil
		} else if len(rows) == 0 {
			return s.failed("listing contexts", ctx, err)
		}
		for _, r := range rows {
			err := f(&archive.ContextRow{
				ID: r.ID, Metadata: []byte(r.Metadata), Status: r.Status, CreatedMs: r.CreatedMs, UpdatedMs: r.UpdatedMs,
				LastSeq: r.LastSeq, HasTTL: r.TTL >= 0, TTLSeconds: uint64(max(r.TTL, 0)),
			})
			if err != nil {
				return err
			}
			after = r.ID
		}
	}
}

// encodeContexts returns a JSON array with the columns of putContexts.
func encodeContexts(rows []archive.ContextRow) []byte {
	b := []byte{'['}
	for i := range rows {
		r := &rows[i]
		if i > 0 {
			b = append(b, ',')
		}
		id, _ := json.Marshal(r.ID) // strings do not fail
		b = append(append(b, `{"id":`...), id...)
		b = append(b, `,"metadata":`...)
		if len(r.Metadata) == 0 {
			b = append(b, `{}`...)
		}
		b = appendJSONB(b, r.Metadata)
		b = append(append(b, `,"status":"`...), r.Status...)
		b = strconv.AppendInt(append(b, `","created":`...), r.CreatedMs, 10)
		b = strconv.AppendInt(append(b, `,"updated":`...), r.UpdatedMs, 10)
		b = strconv.AppendUint(append(b, `,"last_seq":`...), r.LastSeq, 10)
		if r.HasTTL {
			b = strconv.AppendUint(append(b, `,"ttl":`...), r.TTLSeconds, 10)
		}
		b = append(b, '}')
	}
	return append(b, ']')
}
