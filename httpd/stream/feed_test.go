package stream

import (
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// The client is too slow to take a message before its context is evicted.
func TestSlowStreamSeesPurgesAfterAnEviction(t *testing.T) {
	suite.InFakeTime(t, func(t *testing.T) {
		id := []byte("c")
		n, err := shard.Open(shard.Options{Dir: "/data", FS: walfs.NewMem(), SegmentBytes: 4 << 20, ParkAfter: time.Second})
		require.NoError(t, err)
		defer func() { require.NoError(t, n.Close()) }()
		require.Eventually(t, func() bool { ok, _ := n.Ready(); return ok }, time.Minute, time.Millisecond)
		do := func(cmd []byte) {
			done := make(chan state.Code, 1)
			n.Submit(state.Of(id), &shard.Request{Cmd: cmd, Done: func(r *shard.Request) { done <- r.Result.Code }})
			require.Equal(t, state.CodeOK, <-done)
		}
		do(state.EncodeRaiseRules(nil, state.NewestRules))
		do(state.EncodePut(nil, &state.Put{ID: id}))
		source, _ := n.Context(id)
		follow := func() *localFeed {
			f, _ := newLocalFeed(source, &Params{Include: true})
			f.start(make(chan struct{}, 1))
			t.Cleanup(f.close)
			return f
		}
		early, late, detached := follow(), follow(), follow()
		secret := &state.Message{Fields: []byte(`"role":"user","content":"secret"`), Tokens: 1, Flags: state.FlagNoMetadata}
		do(state.AppendMessage(state.BeginAppend(nil, state.AppendHeader{ID: id, Count: 1}), secret))
		require.Eventually(t, source.Replaced, time.Minute, 10*time.Millisecond)
		require.True(t, early.look())
		require.Contains(t, drainFeed(early), "secret")

		do(state.EncodePurgeMessages(nil, id, 0, [16]byte{}, []ring.Range{{From: 1, To: 1}}))
		require.True(t, late.look())
		events := drainFeed(late)
		require.NotContains(t, events, "secret")
		require.Contains(t, events, `"erased"`)

		// Without subscribers, the next eviction leaves no placeholder.
		late.close()
		require.Eventually(t, late.source.Replaced, time.Minute, 10*time.Millisecond)
		require.False(t, detached.look())
		require.Empty(t, drainFeed(detached))
	})
}

// drainFeed returns the events that f has taken in.
func drainFeed(f feed) string {
	var events []byte
	for more := true; more; {
		events, _, more = f.next(events)
	}
	return string(events)
}
