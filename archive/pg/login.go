package pg

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Secret managers replace DATABASE_URL_FILE and PGPASSFILE unattended, so each new connection reads
// its login again. It takes nothing else from them: another host or database would be another archive.

var errNoPassword = errors.New("DATABASE_URL and PGPASSFILE no longer have a password")

type login struct{ user, password string }

func loginOf(c *pgx.ConnConfig) login { return login{c.User, c.Password} }

// logins chooses between the newest login and the last one that worked. A file may get its new
// password before the server does, or be cut off in the middle of it.
type logins struct {
	mu     sync.Mutex
	newest login // that was read
	worked login
	next   login // one of the two
}

// read notes the login in the files.
func (l *logins) read(found login) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case found == l.newest:
	case found.password == "" && l.newest.password != "":
		return errNoPassword // an empty PGPASSFILE is no error to the parser
	default:
		l.newest = found
		l.next = found
	}
	return nil
}

func (l *logins) choose() login {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

func (l *logins) accepted(used login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.worked = used
}

// rejected makes the next connection try the other login.
func (l *logins) rejected(used login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if used == l.newest {
		l.next = l.worked
	} else {
		l.next = l.newest
	}
}

// rejectsLogin recognizes Postgres's class of authorization errors, and the code that PgBouncer uses.
func rejectsLogin(err *pgconn.PgError) bool {
	return strings.HasPrefix(err.Code, "28") || err.Code == "08P01"
}

// followLogin makes the new connections of a pool use the current login.
func followLogin(pool *pgxpool.Config, cfg *Config) {
	if cfg.CurrentURL == nil {
		return
	}
	first := loginOf(pool.ConnConfig)
	l := &logins{newest: first, worked: first, next: first}
	chooseHost := pool.BeforeConnect
	pool.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		err := l.reread(cfg.CurrentURL)
		if cfg.LoginRead != nil {
			cfg.LoginRead(err)
		}
		chosen := l.choose()
		c.User, c.Password = chosen.user, chosen.password
		usual := c.OnPgError
		c.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
			if rejectsLogin(err) {
				l.rejected(chosen)
			}
			return usual(conn, err)
		}
		if chooseHost == nil {
			return nil
		}
		return chooseHost(ctx, c)
	}
	pool.AfterConnect = func(_ context.Context, conn *pgx.Conn) error {
		l.accepted(loginOf(conn.Config()))
		return nil
	}
}

// reread parses the current URL, which also reads PGPASSFILE.
func (l *logins) reread(currentURL func() (string, error)) error {
	url, err := currentURL()
	if err != nil {
		return err
	}
	if readsPipe(url) { // the first parse has emptied it, and another would wait forever
		return nil
	}
	parsed, err := parseURL(url)
	if err != nil {
		return err
	}
	return l.read(loginOf(parsed.ConnConfig))
}
