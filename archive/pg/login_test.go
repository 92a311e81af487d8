package pg

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// loginRig is a role whose password changes, and a store that logs in as it.
type loginRig struct {
	t     *testing.T
	role  string // and its database
	store *Store

	url      string
	broken   error // of reading url
	reported error
}

// newLoginRig calls prepare before it opens the store. The first password is "one".
func newLoginRig(t *testing.T, prepare func(*loginRig)) *loginRig {
	r := &loginRig{t: t, role: server.NewDatabase(t)}
	server.Exec(t, r.role, "CREATE ROLE "+r.role+" LOGIN PASSWORD 'one'")
	prepare(r)
	var err error
	r.store, err = Open(Config{
		URL: r.url, Timeout: patience,
		CurrentURL: func() (string, error) { return r.url, r.broken },
		LoginRead:  func(err error) { r.reported = err },
	})
	require.NoError(t, err)
	t.Cleanup(r.store.Close)
	return r
}

func (r *loginRig) setURL(password string) {
	r.url = "postgres://" + r.role + password + "@" + server.Addr() + "/" + r.role + "?sslmode=disable"
}

func (r *loginRig) setPassword(password string) {
	server.Exec(r.t, r.role, "ALTER ROLE "+r.role+" PASSWORD '"+password+"'")
}

// connects makes a new connection, and checks that it leads to the first database.
func (r *loginRig) connects() bool {
	r.store.pool.Reset()
	var database string
	err := r.store.pool.QueryRow(r.t.Context(), "SELECT current_database()").Scan(&database)
	if err != nil {
		return false
	}
	require.Equal(r.t, r.role, database)
	return true
}

func TestLoginIsReadForEachConnection(t *testing.T) {
	r := newLoginRig(t, func(r *loginRig) { r.setURL(":one") })
	require.True(t, r.connects())

	r.setPassword("two")
	require.False(t, r.connects())
	r.setURL(":two")
	r.url = strings.Replace(r.url, "/"+r.role+"?", "/postgres?", 1)
	require.True(t, r.connects())
	require.NoError(t, r.reported)

	for _, cut := range []string{"", "postgres://" + r.role, "postgres://" + r.role + ":tw", "two"} {
		r.url = cut
		require.True(t, r.connects(), cut)
		require.Error(t, r.reported, cut)
		require.NotContains(t, r.reported.Error(), ":tw")
	}
	r.broken = errors.New("the file is gone")
	require.True(t, r.connects())
	r.broken = nil

	// The file is ahead of the server. Each change costs one attempt.
	r.setURL(":three")
	require.Equal(t, []bool{false, true, true}, []bool{r.connects(), r.connects(), r.connects()})
	r.setPassword("three")
	require.Equal(t, []bool{false, true, true}, []bool{r.connects(), r.connects(), r.connects()})
}

func TestPassfileIsReadForEachConnection(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pgpass")
	write := func(text string) { require.NoError(t, os.WriteFile(file, []byte(text), 0o600)) }
	r := newLoginRig(t, func(r *loginRig) {
		write("*:*:*:*:one\n")
		r.setURL("")
		r.url += "&passfile=" + file
	})
	require.True(t, r.connects())
	r.setPassword("two")
	write("*:*:*:*:two\n")
	require.True(t, r.connects())
	write("")
	require.True(t, r.connects())
	require.ErrorIs(t, r.reported, errNoPassword)
}
