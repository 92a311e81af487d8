package upstream

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBodyIsUnusedOnceEveryAttemptHasCopiedIt(t *testing.T) {
	r := &http.Request{}
	release := setBody(r, [][]byte{[]byte("ab"), nil, []byte("cd")})
	again, err := r.GetBody()
	require.NoError(t, err)
	text, err := io.ReadAll(again)
	require.NoError(t, err)
	require.Equal(t, "abcd", string(text))

	_, err = io.ReadFull(r.Body, make([]byte, 3))
	require.NoError(t, err)
	require.False(t, release(), "the first attempt may still read a byte")
	_, err = io.ReadFull(r.Body, make([]byte, 1))
	require.NoError(t, err)
	require.True(t, release())
}
