package state

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/wal/walfs"
)

func TestOnlyReadsOfApplyCountAsItsWaits(t *testing.T) {
	l, id := newLot(t, 1, walfs.NewMem()), []byte("chat")
	l.apply(EncodePut(nil, &Put{ID: id}))
	for range 3 {
		l.say("chat", strings.Repeat("x", 1<<18))
	}
	l.restart()
	var counted []bool // for each read
	l.m.ReadColdWith(func(dst []byte, ref history.Ref) ([]byte, error) {
		counted = append(counted, l.m.WaitsForDisk())
		return l.cold.read(dst, ref)
	})
	requireReads := func(want bool) {
		t.Helper()
		require.NotEmpty(t, counted)
		require.NotContains(t, counted, !want)
		require.False(t, l.m.WaitsForDisk())
		counted = nil
	}

	c, err := l.m.Peek(0)
	require.NoError(t, err)
	require.NoError(t, c.checkBodies())
	requireReads(false)
	l.say("chat", "loads the context")
	requireReads(true)
	l.apply(EncodePurgeMessages(nil, id, 0, [16]byte{}, []ring.Range{{From: 1, To: 1}})) // reads a body
	requireReads(true)
}

// apply runs the next command, which must succeed.
func (l *lot) apply(cmd []byte) {
	l.t.Helper()
	var res Result
	require.NoError(l.t, l.m.Apply(l.m.index+1, cmd, &res))
	require.Equal(l.t, CodeOK, res.Code)
}

// say appends a message, and creates its context if need be.
func (l *lot) say(id, text string) {
	l.t.Helper()
	cmd := BeginAppend(nil, AppendHeader{ID: []byte(id), Count: 1, Create: true})
	l.apply(AppendMessage(cmd, &Message{Fields: []byte(`"role":"user","content":"` + text + `"`), Tokens: 1, Flags: FlagNoMetadata}))
}
