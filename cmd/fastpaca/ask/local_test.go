package ask

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocalURL(t *testing.T) {
	f := func(want, mode, advertise string) {
		t.Helper()
		env := map[string]string{"FASTPACA_LISTEN": ":4001", "FASTPACA_TLS_MODE": mode, "FASTPACA_ADVERTISE": advertise}
		require.Equal(t, want, localURL(func(name string) string { return env[name] }))
	}
	f("http://127.0.0.1:4001", "", "fastpaca-1:4001")
	f("http://127.0.0.1:4001", "prefer", "fastpaca-1:4001")
	f("https://fastpaca-1:4001", "require", "fastpaca-1:4001")
	f("https://127.0.0.1:4001", "require", "")
}
