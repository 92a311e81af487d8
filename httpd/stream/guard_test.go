package stream

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// putOwner gives the context, which it may create, to a user.
func (r *testReplica) putOwner(user string) {
	metadata := []byte(`{"user":"` + user + `"}`)
	r.do(state.EncodePut(nil, &state.Put{ID: []byte("c"), HasMetadata: true, Metadata: metadata}))
}

// drainStream returns the events that s would send now.
func drainStream(s *Stream) string {
	s.feed.look()
	var events []byte
	for more := true; more; {
		events, _, more = s.nextEvent(events)
	}
	return string(events)
}

// The new context has a lower version than the one by which the stream has judged the old one.
func TestGuardJudgesAReusedIDAnew(t *testing.T) {
	f := func(nextUser string, isShare bool, replaceFeed func(*Stream)) (events string, c cause) {
		t.Helper()
		r := newTestReplica(t)
		r.putOwner("u7")
		guard := &Guard{Pairs: []state.Pair{{Name: []byte("user"), Value: []byte("u7")}}}
		s, code := r.streams(1).Open(SSE, []byte("c"), &Params{Include: true, Guard: guard}, 0)
		require.Equal(t, state.CodeOK, code)
		defer s.Release()
		if isShare {
			var v state.View
			s.feed.(*localFeed).source.View(&v)
			guard.Incarnation = store.Incarnation(&v)
		}
		s.feed.start(s.wake)
		defer func() { s.feed.close() }()
		for range 5 {
			r.append(1, 1)
		}
		require.Contains(t, drainStream(s), `"text":"a"`)

		r.do(state.EncodePurge(nil, []byte("c")))
		r.putOwner(nextUser)
		r.append(1, 2)
		replaceFeed(s)
		events = drainStream(s)
		r.append(1, 3)
		return events + drainStream(s), s.ended()
	}
	// A relay that has found another replica brings a reset, and this stream keeps its feed.
	reset := func(s *Stream) {
		s.feed.close()
		s.params.Resume, s.params.Version = true, s.place.version
		s.feed, _, _ = s.set.tryFeed(SSE, []byte("c"), &s.params)
		s.feed.start(s.wake)
	}
	reattach := func(s *Stream) { require.Equal(t, causeNone, s.reattach()) }

	for name, replaceFeed := range map[string]func(*Stream){"reset": reset, "reattach": reattach} {
		events, c := f("u8", false, replaceFeed)
		require.Empty(t, events, name)
		require.Equal(t, causeOver, c, name)

		events, c = f("u7", true, replaceFeed)
		require.Empty(t, events, name)
		require.Equal(t, causeOver, c, name)

		events, c = f("u7", false, replaceFeed)
		require.Contains(t, events, `"text":"aaa"`, name)
		require.Equal(t, causeNone, c, name)
	}
}
