package pg

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
)

func TestSeveralHostsLeadToThePrimary(t *testing.T) {
	role := server.NewDatabase(t) // a name that no other test has
	second, err := testserver.StartPostgres()
	require.NoError(t, err)
	defer second.Stop()
	first := server
	for _, host := range []*testserver.Postgres{first, second} {
		host.Exec(t, "postgres", fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD 'p'", role))
	}
	setReadOnly := func(host *testserver.Postgres, readOnly bool) {
		host.Exec(t, "postgres", fmt.Sprintf("ALTER ROLE %s SET default_transaction_read_only = %t", role, readOnly))
	}
	url := fmt.Sprintf("postgres://%s:p@%s,%s/postgres", role, first.Addr(), second.Addr())
	connectedTo := func(s *Store) (address string) {
		t.Helper()
		require.NoError(t, s.pool.QueryRow(t.Context(), "SELECT '127.0.0.1:' || inet_server_port()").Scan(&address))
		return address
	}

	require.Equal(t, first.Addr(), connectedTo(open(t, url)), "both accept writes")
	setReadOnly(first, true)
	require.Equal(t, second.Addr(), connectedTo(open(t, url)))
	require.Equal(t, second.Addr(), connectedTo(open(t, url+"?sslmode=disable")))
	require.Equal(t, first.Addr(), connectedTo(open(t, url+"?target_session_attrs=any")))
	require.Equal(t, first.Addr(), connectedTo(open(t, url+"?target_session_attrs=read-only")))
	require.Equal(t, first.Addr(), connectedTo(open(t, strings.Replace(url, ","+second.Addr(), "", 1))), "a single host")

	setReadOnly(second, true)
	store := open(t, url)
	require.Equal(t, first.Addr(), connectedTo(store), "replicas serve reads")

	// The second host is promoted while the pool has a connection to the first.
	setReadOnly(second, false)
	require.Equal(t, readOnlyCode, pgCode(store.Migrate(t.Context())))
	require.Equal(t, second.Addr(), connectedTo(store))
}
