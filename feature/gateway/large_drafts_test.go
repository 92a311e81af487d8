package gateway

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestLongDraftIsSplitBetweenCharacters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &draftLeader{fields: unfollowed}
		text := strings.Repeat("a", draftPieceMax-1) + "é and the rest"
		l.start(t).show([]byte(text))
		l.after(0, func() {
			require.Equal(t, 2, l.writes)
			require.True(t, l.text == text, "the draft ends with %q", l.text[max(len(l.text)-20, 0):])
		})
	})
}

func TestFullDraftGetsOnlyHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &draftLeader{fields: unfollowed}
		k := l.start(t)
		k.show([]byte("a"))
		l.after(0, func() { l.rejects = "payload_too_large" })
		k.show([]byte("ab"))
		l.after(draftBeat, func() { l.rejects = "" })
		l.after(draftBeat, func() { require.Equal(t, 3, l.writes) })
		k.completeDraft([]byte("abc"))
		require.Equal(t, 3, l.writes)
		require.Equal(t, "a", l.text)
	})
}
