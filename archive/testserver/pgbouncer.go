package testserver

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// poolerConfig shares few server connections among all clients, so that a client finds another
// connection than its last one as often as can be. Roles of the server log in with their own
// passwords (auth_query).
const poolerConfig = `[databases]
* = host=127.0.0.1 port=%d
[pgbouncer]
pool_mode = transaction
default_pool_size = 3
max_client_conn = 500
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = scram-sha-256
auth_file = %s
auth_user = postgres
`

// NewPgBouncer starts a PgBouncer in transaction mode in front of the server and returns its
// address. Its other settings are the product's defaults. It ends with the test.
func (p *Postgres) NewPgBouncer(t testing.TB) (addr string) {
	t.Helper()
	bin, err := installed("PgBouncer", "pgbouncer", findPgBouncer)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := scratch("fastpaca-pgbouncer-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	port, err := proc.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	users, config := filepath.Join(dir, "users.txt"), filepath.Join(dir, "pgbouncer.ini")
	for path, text := range map[string]string{
		users:  fmt.Sprintf("%q %q\n", "postgres", Password),
		config: fmt.Sprintf(poolerConfig, p.port, port, users),
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command(bin, config)
	cmd.Dir = dir
	proc, err := spawn(cmd, p.cred, syscall.SIGKILL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { proc.stop(syscall.SIGKILL) })
	err = proc.await("pgbouncer", func() error { return connects(port) })
	if err != nil {
		t.Fatal(err)
	}
	return "127.0.0.1:" + strconv.Itoa(port)
}

func findPgBouncer() string {
	for _, name := range [...]string{"pgbouncer", "/usr/sbin/pgbouncer"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}
