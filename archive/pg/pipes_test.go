package pg

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPassfileThatIsAPipeIsReadOnce(t *testing.T) {
	r := newLoginRig(t, func(r *loginRig) {
		// The rig may skip the test. A writer that started before that would race with the cleanup.
		file := filepath.Join(t.TempDir(), "pgpass")
		require.NoError(t, syscall.Mkfifo(file, 0o600))
		go func() { _ = os.WriteFile(file, []byte("*:*:*:*:one\n"), 0o600) }()
		r.setURL("")
		r.url += "&passfile=" + file
	})
	require.True(t, r.connects())
	require.True(t, r.connects())
	require.NoError(t, r.reported)
}

func TestReadsPipe(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	t.Setenv("HOME", home)
	require.NoError(t, syscall.Mkfifo("pipe", 0o600))
	require.NoError(t, syscall.Mkfifo("a+ pipe", 0o600))
	require.NoError(t, os.WriteFile("services", []byte("[db]\nsslrootcert=pipe\n"), 0o600))
	for url, want := range map[string]bool{
		"postgres://db/x":                              false,
		"postgres://db/x?passfile=/dev/null":           false,
		"postgres://db/x?passfile=services":            false,
		"postgres://db/x?sslrootcert=pipe&sslmode=any": true,
		`"postgres://db/x?sslkey=a+%20pipe"`:           true,
		"host=db sslcert = pipe user=u":                true,
		"host=db passfile='a+ pipe'":                   true,
		"service=db servicefile=pipe":                  true,
		"service=db servicefile=services":              true,
	} {
		require.Equal(t, want, readsPipe(url), url)
	}
	for _, name := range []string{"PGPASSFILE", "PGSERVICEFILE", "PGSSLROOTCERT", "PGSSLCERT", "PGSSLKEY"} {
		t.Setenv(name, "pipe")
		require.True(t, readsPipe("postgres://db/x"), name)
		t.Setenv(name, "")
	}
	require.NoError(t, syscall.Mkfifo(".pgpass", 0o600))
	require.True(t, readsPipe("postgres://db/x"))
}
