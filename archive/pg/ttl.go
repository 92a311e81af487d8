package pg

import (
	"context"
	"strconv"
)

// Earlier releases created fastpaca_contexts without ttl_seconds, and a role may lack the right to
// add it. Everything works without the column, except that a promotion cannot restore TTLs.

// hasTTL reports whether fastpaca_contexts exists and has the column.
func (s *Store) hasTTL(ctx context.Context) (bool, error) {
	rows, err := collect[struct{ One int }](ctx, s,
		"SELECT 1 FROM pg_attribute WHERE attrelid = to_regclass('fastpaca_contexts') AND attname = 'ttl_seconds'")
	return len(rows) > 0, err
}

// addTTL adds the column if it can. It gives up quickly behind a long query, since all others on
// the table would queue behind it; the next start tries again.
func (s *Store) addTTL(ctx context.Context) error {
	has, err := s.hasTTL(ctx)
	if err != nil || has {
		return err
	}
	_, err = s.pool.Exec(ctx, "SELECT pg_advisory_xact_lock("+strconv.FormatInt(schemaLock, 10)+"); SET LOCAL lock_timeout = '1s';"+
		"ALTER TABLE fastpaca_contexts ADD COLUMN IF NOT EXISTS ttl_seconds bigint")
	const lockNotAvailable = "55P03"
	if unusable(err) || pgCode(err) == lockNotAvailable {
		return nil
	}
	return err
}
