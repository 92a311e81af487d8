package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/store/turn"
)

// A leader of the previous release ignores turn.Request.Question, and returns an ordinary window.
func TestOnlyTheLastMessageIsNewUnderAnOlderLeader(t *testing.T) {
	withPhoto := func(name string) []byte {
		return []byte(`{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://files.invalid/` + name + `"}}]}`)
	}
	for _, isOlder := range []bool{false, true} {
		q := readQuestion([][]byte{withPhoto("failed.heic"), withPhoto("next.png")})
		q.noteFailedFiles(&turn.Window{ReviewedQuestion: !isOlder})
		require.Equal(t, isOlder, q.isEarlier(q.files[0]))
		require.False(t, q.isEarlier(q.files[1]))
	}
}
