package access

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysFile(t *testing.T) {
	line, err := KeyLine("shop", "write", "shop:", "secret")
	require.NoError(t, err)
	var k Keyring
	n, err := k.Load([]byte("\xef\xbb\xbf# keys\r\n\r\n" + line + "\r\n"))
	require.NoError(t, err)
	require.Equal(t, 1, n)
	p, ok := k.Find([]byte("secret"))
	require.True(t, ok)
	require.Equal(t, []any{"shop", Writer, "shop:"}, []any{p.Name, p.Role, p.Prefix})
	_, ok = k.Find([]byte(line[len(line)-64:]))
	require.False(t, ok, "the hash is not the key")

	// No part of a line is valid, and a broken file changes nothing.
	hash := line[len(line)-71:]
	broken := []string{line + "\n" + line, "shop write fpk_SECRET", "shop root " + hash, "shop write prefix= " + hash, "shop write a " + hash, "(x) read " + hash}
	for i := range line {
		broken = append(broken, line[:i])
	}
	for _, text := range broken {
		_, err := k.Load([]byte(text))
		require.Error(t, err, text)
		require.NotContains(t, err.Error(), "SECRET")
		require.False(t, k.Withdrawn(&p))
	}
	for text, withdrawn := range map[string]bool{
		"# none": true, "shop read prefix=shop: " + hash: true, "shop write prefix=shop:1 " + hash: true, "renamed admin " + hash: false,
	} {
		_, err := k.Load([]byte(text))
		require.NoError(t, err)
		require.Equal(t, withdrawn, k.Withdrawn(&p), text)
	}
}

func TestKeysFileWithAnyLineEnds(t *testing.T) {
	line, err := KeyLine("shop", "write", "", "secret")
	require.NoError(t, err)
	for _, end := range []string{"\n", "\r\n", "\r"} {
		var k Keyring
		n, err := k.Load([]byte("# keys" + end + line + end))
		require.NoError(t, err)
		require.Equal(t, 1, n, "%q", end)
		_, err = k.Load([]byte("# keys" + end + end + "shop"))
		require.ErrorContains(t, err, "line 3")
	}
}

func FuzzKeysFile(f *testing.F) {
	line, _ := KeyLine("a", "read", "p", "secret")
	f.Add([]byte(line))
	f.Fuzz(func(t *testing.T, text []byte) {
		var k Keyring
		if _, err := k.Load(text); err == nil {
			for _, p := range *k.byHash.Load() {
				_, err := KeyLine(p.Name, p.Role.String(), p.Prefix, "x")
				require.NoError(t, err)
			}
		}
	})
}
