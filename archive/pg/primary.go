package pg

import (
	"context"
	"crypto/tls"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// leavesHostOpen reports whether the connection string s names several hosts, and does not say
// which kind to use.
func leavesHostOpen(s string, c *pgconn.Config) bool {
	// The value "any" leaves no trace in c.
	isChosen := c.ValidateConnect != nil || strings.Contains(s, "target_session_attrs") || os.Getenv("PGTARGETSESSIONATTRS") != ""
	// sslmode=prefer adds a fallback to the same host.
	isOther := func(f *pgconn.FallbackConfig) bool { return f.Host != c.Host || f.Port != c.Port }
	return !isChosen && slices.ContainsFunc(c.Fallbacks, isOther)
}

// preferPrimary changes the configuration of one connection, so that it goes through the hosts
// twice: first for one that accepts writes, and then for any. target_session_attrs has no such
// value, and read-write would lock out a standby store whose hosts are all replicas.
//
// Such a connection does not outlast a promotion, since Store.failed closes it at its first write.
func preferPrimary(c *pgx.ConnConfig) {
	first := &pgconn.FallbackConfig{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}
	c.Fallbacks = slices.Concat(c.Fallbacks, []*pgconn.FallbackConfig{first}, c.Fallbacks)

	// With sslmode=prefer, each round reaches a host twice: with and without TLS.
	type attempt struct {
		address string
		usesTLS bool
	}
	seen := map[attempt]bool{}
	c.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		_, usesTLS := conn.Conn().(*tls.Conn)
		this := attempt{conn.Conn().RemoteAddr().String(), usesTLS}
		if seen[this] {
			return nil
		}
		seen[this] = true
		return pgconn.ValidateConnectTargetSessionAttrsReadWrite(ctx, conn)
	}
}
