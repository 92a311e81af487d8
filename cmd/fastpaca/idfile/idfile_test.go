package idfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestRead(t *testing.T) {
	for _, text := range []string{"#\n b \n", "#\r\r b \r", "\ufeff#\r\n\r\n b ", "\xff\xfe#\x00\n\x00 \x00b\x00 \x00"} {
		ids, err := Read(iotest.OneByteReader(strings.NewReader(text)))
		require.NoError(t, err)
		require.Equal(t, []string{"#", " b "}, ids)
	}
	for _, line := range []string{"a/b", "a\tb", "\xe9", strings.Repeat("x", 256), strings.Repeat("x", 1<<17)} {
		_, err := Read(strings.NewReader("a\n" + line))
		require.ErrorContains(t, err, "one id per line")
	}
	_, err := Read(strings.NewReader("a\r\nb\rc\nd/e"))
	require.ErrorContains(t, err, "line 4")
}

func FuzzAdd(f *testing.F) {
	for _, seed := range []string{"", "a", "a\r\nnew\n", "\xff\xfea\x00", "a/b\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		name := filepath.Join(t.TempDir(), "ids")
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		before, _ := ReadFile(name)
		if Add(name, []string{"new"}) != nil {
			now, _ := os.ReadFile(name)
			require.Equal(t, text, string(now), "a file of something else stays")
			return
		}
		if !slices.Contains(before, "new") {
			before = append(before, "new")
		}
		after, err := ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, before, after)
	})
}
