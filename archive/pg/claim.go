package pg

import (
	"context"
	_ "embed"

	"github.com/jackc/pgx/v5"

	"github.com/fastpaca/context-store/archive"
)

//go:embed migrations/optional/cluster.sql
var createCluster string

// claimCluster is a statement of its own, so that the next one sees what others have committed.
const claimCluster = `INSERT INTO fastpaca_cluster AS c (id) VALUES ($1)
	ON CONFLICT (one) DO UPDATE SET id = excluded.id WHERE c.id = $2`

// Claim implements archive.Store. An archive without the table, or without rights to it, belongs to
// whoever has the password: its administrator has made the tables by hand.
func (s *Store) Claim(ctx context.Context, cluster, from string) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	owner := ""
	err := s.pool.QueryRow(ctx, "SELECT coalesce((SELECT id FROM fastpaca_cluster), '')").Scan(&owner)
	if err == nil && owner != cluster && (owner == "" || owner == from) {
		err = pgx.BeginTxFunc(ctx, s.pool, durable, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, claimCluster, cluster, from); err != nil {
				return err
			}
			return tx.QueryRow(ctx, "SELECT id FROM fastpaca_cluster").Scan(&owner)
		})
	}
	switch {
	case unusable(err):
		return nil
	case err != nil:
		return s.failed("checking the archive's owner", ctx, err)
	case owner != cluster:
		return archive.Foreign(owner, cluster)
	}
	return nil
}
