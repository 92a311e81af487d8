package pg

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
)

// migrations are applied in the order of their names, NNNN_what.sql, and never changed once released.
//
//go:embed migrations/*.sql
var migrations embed.FS

// schemaLock is the key of the advisory lock that migrations run under: "fastpaca" in ASCII.
const schemaLock int64 = 0x6661737470616361

// Migrate applies the migrations that the database lacks, in one transaction under an advisory lock: nodes that boot
// together wait for one another, and all but one find nothing left to do. A role without the right to create
// tables may call it on an up-to-date database.
func (s *Store) Migrate(ctx context.Context) error {
	if err := s.migrateMessages(ctx); err != nil {
		return err
	}
	if err := s.createOptional(ctx, "fastpaca_notes", createNotes); err != nil && !unusable(err) {
		return s.failed("creating fastpaca_notes", ctx, err)
	}
	if err := s.createOptional(ctx, "fastpaca_cluster", createCluster); !unusable(err) {
		return s.failed("creating fastpaca_cluster", ctx, err)
	}
	return nil
}

func (s *Store) migrateMessages(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return s.failed("migrating", ctx, pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		var encoding string
		if err := tx.QueryRow(ctx, "SELECT pg_advisory_xact_lock($1)::text || current_setting('server_encoding')", schemaLock).
			Scan(&encoding); err != nil {
			return err
		}
		if encoding != "UTF8" {
			return fmt.Errorf("%w: the database has encoding %s; create it with ENCODING 'UTF8'", archive.ErrNotReady, encoding)
		}
		return migrate(ctx, tx, migrations)
	}))
}

// isHandMade tells whether messages is the table of the first migration. Where there is no
// fastpaca_schema an administrator has applied that, as docs/archive.md allows.
const isHandMade = `SELECT count(*) = 8 AND EXISTS (
		SELECT FROM pg_index i WHERE indrelid = to_regclass('messages') AND indisprimary AND '{context_id,seq}' = (
			SELECT array_agg(attname::text ORDER BY attname) FROM pg_attribute
			WHERE attrelid = i.indrelid AND attnum = ANY (i.indkey)))
	FROM pg_attribute WHERE attrelid = to_regclass('messages') AND (attname::text, atttypid::regtype::text) IN (
		('context_id', 'text'), ('seq', 'bigint'), ('role', 'text'), ('parts', 'jsonb'), ('metadata', 'jsonb'),
		('token_count', 'integer'), ('inserted_at', 'timestamp with time zone'), ('message', 'bytea'))`

// handMadeVersion is the version of a table made by hand. Later migrations may have been applied by
// hand, too, so they must be repeatable.
const handMadeVersion = 1

// createSchema makes the table that remembers which migrations were applied.
func createSchema(ctx context.Context, tx pgx.Tx, handMade bool) error {
	_, err := tx.Exec(ctx, `CREATE TABLE fastpaca_schema (
		version integer PRIMARY KEY, name text NOT NULL, applied_at timestamptz NOT NULL DEFAULT now())`)
	if err == nil && handMade {
		_, err = tx.Exec(ctx, "INSERT INTO fastpaca_schema (version, name) VALUES ($1, 'made by hand')", handMadeVersion)
	}
	return err
}

func migrate(ctx context.Context, tx pgx.Tx, files fs.FS) error {
	names, err := fs.Glob(files, "migrations/*.sql") // sorted
	if err != nil {
		return err
	}
	var exists bool
	if err := tx.QueryRow(ctx, "SELECT to_regclass('fastpaca_schema') IS NOT NULL").Scan(&exists); err != nil {
		return err
	}
	if !exists {
		var handMade bool
		if err := tx.QueryRow(ctx, isHandMade).Scan(&handMade); err != nil {
			return err
		}
		if handMade && len(names) == handMadeVersion {
			return nil // a role that may not create tables can go on
		}
		if err := createSchema(ctx, tx, handMade); err != nil {
			return err
		}
	}
	var at int
	if err := tx.QueryRow(ctx, "SELECT coalesce(max(version), 0) FROM fastpaca_schema").Scan(&at); err != nil {
		return err
	}
	if at > len(names) {
		return fmt.Errorf("%w: its schema has version %d and this server knows %d; run the newer fastpaca",
			archive.ErrNotReady, at, len(names))
	}
	for i := at; i < len(names); i++ {
		sql, err := fs.ReadFile(files, names[i])
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, string(sql)); err != nil {
			if pgCode(err) == "42P07" {
				return fmt.Errorf("%w: %v, and fastpaca did not create it; give fastpaca a database or a schema (search_path) of its own",
					archive.ErrNotReady, err)
			}
			return err
		}
		name := strings.TrimSuffix(strings.TrimPrefix(names[i], "migrations/"), ".sql")
		if _, err := tx.Exec(ctx, "INSERT INTO fastpaca_schema (version, name) VALUES ($1, $2)", i+1, name); err != nil {
			return err
		}
	}
	return nil
}

// pgCode returns the SQLSTATE of err, "" if Postgres did not make it.
func pgCode(err error) string {
	var e interface{ SQLState() string }
	if errors.As(err, &e) {
		return e.SQLState()
	}
	return ""
}
