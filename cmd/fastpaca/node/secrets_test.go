package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRotationSettingsThatWouldNotProtect(t *testing.T) {
	f := func(want string, env map[string]string) {
		t.Helper()
		_, _, err := loadWith(nil, env)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
	f("needs a new secret", map[string]string{"FASTPACA_CLUSTER_SECRET_PREVIOUS": "hunter2"})
	f("needs a new secret", map[string]string{"FASTPACA_CLUSTER_SECRET_PREVIOUS": "none", "FASTPACA_API_KEYS_FILE": "keys"})
	f("needs FASTPACA_CLUSTER_TLS_CERT", map[string]string{"FASTPACA_TLS_MODE": "require"})
	f("allow, prefer, require", map[string]string{"FASTPACA_TLS_MODE": "required"})
	f("remove the oldest", map[string]string{"FASTPACA_RETIRED_SECRETS": strings.Repeat("hunter2 ", maxRetiredSecrets+1)})
}

func TestRetiredSecretsInAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "retired")
	require.NoError(t, os.WriteFile(file, []byte("a,b\r\ntwo words\r\n\r\nlast\n"), 0o600))
	s, _, err := loadWith(nil, map[string]string{"FASTPACA_RETIRED_SECRETS_FILE": file})
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"a,b", "two", "words", "two words", "last"}, s.retiredSecrets)
	require.Empty(t, s.clusterSecret+s.printSecret)
}
