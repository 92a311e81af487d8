package shard

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
)

func TestReplayKeepsNoReadBuffer(t *testing.T) {
	var opt Options
	opt.setDefaults()
	r := &recovered{opt: &opt, machine: state.NewMachine(0)}
	replay := newReplayer(&opt, []*recovered{r}, 0, &ReplayStats{})
	buffer := make([]byte, 0, 1<<20)
	alive := weak.Make(&buffer[:1][0])
	create := state.EncodePut(buffer, &state.Put{ID: []byte("chat")})
	replay.Entry(0, 1, wal.Entry{Index: 1, Term: 1, Kind: uint8(raft.KindNormal), Data: create})
	replay.Entry(0, 2, wal.Entry{Index: 2, Term: 1, Kind: uint8(raft.KindNormal), Data: encodeText(buffer, "chat", "hello")})
	replay.Release(func() {})

	runtime.GC()
	require.Nil(t, alive.Value())
	require.NoError(t, replay.finish())
	require.EqualValues(t, 2, r.applied)
}
