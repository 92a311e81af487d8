package pg

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// TestURLConnects: each usual way to write one database, with a password that has every character
// that means something in one of them, reaches it.
func TestURLConnects(t *testing.T) {
	ctx := context.Background()
	const password = `a@b:c/d?e#f%g&h=i+j k"l'm\n%41é`
	role := server.NewDatabase(t) // a name that no other test has
	server.Exec(t, "postgres", fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'", role, strings.ReplaceAll(password, "'", "''")))
	encoded := strings.ReplaceAll(url.QueryEscape(password), "+", "%20")
	quoted := "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(password) + "'"
	host, port, _ := strings.Cut(server.Addr(), ":")
	at := role + ":" + encoded + "@"
	dir, db := server.SocketDir(), role
	for _, s := range []string{
		"postgres://" + at + server.Addr() + "/" + db,
		"postgresql://" + at + server.Addr() + "/" + db + "?sslmode=disable",
		"ecto://" + at + server.Addr() + "/" + db + "?ssl=false&pool_size=3&timeout=15000&queue_target=5000",
		"\"POSTGRES://" + at + server.Addr() + "/" + db + "\"\n",
		"postgres://" + server.Addr() + "/" + db + "?user=" + role + "&password=" + encoded,
		fmt.Sprintf("host=%s port=%s dbname=%s user=%s password=%s", host, port, db, role, quoted),
		fmt.Sprintf("host = %s port = %s dbname = %s user = %s password = %s sslmode=prefer\n", dir, port, db, role, quoted),
		"postgres://" + at + ":" + port + "/" + db + "?host=" + dir,
		"postgres://" + at + url.QueryEscape(dir) + ":" + port + "/" + db,
		"ecto://" + at + "localhost:" + port + "/" + db + "?socket_dir=" + dir,
	} {
		s1, err := Open(Config{URL: s})
		if err != nil {
			t.Errorf("%s: %v", s, err)
			continue
		}
		var who string
		err = s1.pool.QueryRow(ctx, "SELECT current_user || current_database()").Scan(&who)
		if s1.Close(); err != nil || who != role+db {
			t.Errorf("%s: %q, %v", s, who, err)
		}
	}
}

func TestURLSettings(t *testing.T) {
	for s, want := range map[string]string{
		"postgres://u:p@h/d":                             "u p h:5432 d tls=true fallbacks=1 conns=8",
		"postgres://u:p@h/d?sslmode=require":             "u p h:5432 d tls=true fallbacks=0 conns=8",
		"ecto://u:p@h:1/d?ssl=true&pool_size=20":         "u p h:1 d tls=true fallbacks=0 conns=20",
		"ecto://u:p@h/d?ssl=false":                       "u p h:5432 d tls=false fallbacks=0 conns=8",
		"postgres://me@azure:p@ss@h/d?pool_max_conns=2":  "me@azure p@ss h:5432 d tls=true fallbacks=1 conns=2",
		"postgres://h/d?user=me@azure&password=p@ss":     "me@azure p@ss h:5432 d tls=true fallbacks=1 conns=8",
		"postgresql://u:p?#&=+@[::1]:7/d%20d?sslmode=":   "u p?#&=+ ::1:7 d d tls=true fallbacks=1 conns=8",
		"host=h user=u password='p ://' dbname=d port=9": "u p :// h:9 d tls=true fallbacks=1 conns=8",
	} {
		c, err := parseURL(s)
		if err != nil {
			t.Errorf("%s: %v", s, err)
			continue
		}
		cc := c.ConnConfig
		got := fmt.Sprintf("%s %s %s:%d %s tls=%t fallbacks=%d conns=%d", cc.User, cc.Password, cc.Host, cc.Port, cc.Database,
			cc.TLSConfig != nil, len(cc.Fallbacks), c.MaxConns)
		if got != want {
			t.Errorf("%s\n got %s\nwant %s", s, got, want)
		}
	}
}

// TestURLRefused: an error says what to write instead, and has no part of the password.
func TestURLRefused(t *testing.T) {
	for s, want := range map[string]string{
		"mysql://u:sesame@h/d":                           "must begin with postgres://",
		"jdbc:postgresql://h/d?password=sesame":          "must begin with postgres://",
		"u:sesame@h/d":                                   "postgres://user:password@host",
		"u:sesame=open@h/d":                              "postgres://user:password@host",
		"postgres://u:sesame":                            "invalid port",
		"postgres://u:1/sesame@h/d":                      "%2F",
		"postgres://u:open/sesame@h/d":                   "%2F",
		"postgres://u:100%sesame@h/d":                    "%25",
		"postgres://u:open sesame@h/d":                   "%20",
		"postgres://u:sesame@h:port/d":                   "invalid port",
		"postgres://u:sesame@h/d?sslmode=no-verify":      "verify-full",
		"postgres://u:sesame@h/d?ssl=1":                  "true or false",
		"postgres://u:sesame@h/d?pool_size=many":         "pool_max_conns",
		"postgres://u:sesame@h/d?sslrootcert=/no/such":   "/no/such",
		"postgres://u:p@h/d?password=open&sesame":        "separator",
		"host=h password=open sesame dbname=d":           "password='...'",
		"host=h password='open sesame":                   "unterminated",
		"host=h password=open \"sesame\" dbname=d":       "password='...'",
		"host=h user=u password=open ses:ame=1 dbname=d": "password='...'",
	} {
		s1, err := Open(Config{URL: s})
		if err == nil {
			s1.Close()
			t.Errorf("%s was taken", s)
			continue
		}
		text := fmt.Sprintf("%v %+v %#v", err, err, err)
		if !strings.HasPrefix(text, "DATABASE_URL") || !strings.Contains(text, want) ||
			strings.Contains(text, "sesame") || strings.Contains(text, "open") && !strings.Contains(s, "/no/such") {
			t.Errorf("%s, want %q: %s", s, want, text)
		}
	}
}

// TestURLKeepsPasswords: a password of any characters, not encoded, is refused or taken as one:
// no part becomes a host, a database or a setting, which are logged.
func TestURLKeepsPasswords(t *testing.T) {
	suite.Sequential(t)
	r := rand.New(rand.NewPCG(20, 6))
	taken := 0
	for range 20_000 {
		b := make([]byte, 1+r.IntN(12))
		for i := range b {
			if b[i] = byte(' ' + r.IntN(95)); r.IntN(3) == 0 {
				b[i] = "@:/?#%&=1[]"[r.IntN(11)]
			}
		}
		c, err := parseURL("postgres://user:" + string(b) + "@host:77/db")
		if err != nil {
			continue
		}
		taken++
		cc := c.ConnConfig
		if cc.User != "user" || cc.Host != "host" || cc.Port != 77 || cc.Database != "db" || len(cc.RuntimeParams) != 1 {
			t.Fatalf("%q: user %q, host %q:%d, database %q, %v", b, cc.User, cc.Host, cc.Port, cc.Database, cc.RuntimeParams)
		}
	}
	if taken < 1000 {
		t.Errorf("only %d passwords were taken", taken)
	}
}

// TestUnknownSetting: Postgres names a setting that it does not know, and the error says where it
// is.
func TestUnknownSetting(t *testing.T) {
	suite.Need(t, suite.Archive)
	s := open(t, server.URL("postgres")+"?connection_limit=5")
	_, err := s.Put(context.Background(), []archive.Row{conformance.Row("a", 1)})
	if archive.Kind(err) != "not_ready" || !strings.Contains(err.Error(), "connection_limit") ||
		!strings.Contains(err.Error(), "DATABASE_URL") {
		t.Error(err)
	}
}
