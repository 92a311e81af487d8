package route

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

// Node 5 is moving away, and leads until its successor has caught up.
func TestSearchFindsALeaderOutsideTheMap(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		s.moveAway()
		s.respond = func(c call) ([]byte, error) {
			if c.to == 5 {
				return done(c)
			}
			return notLeader(c)
		}
		began := time.Now()
		r.Forward(group, nil, nil, false, inASecond())
		require.Equal(t, []uint64{2, 3, 4, 2, 5}, s.called())
		require.Zero(t, time.Since(began))
		r.Forward(group, nil, nil, false, inASecond())
		require.Equal(t, []uint64{5}, s.called())
		require.Equal(t, []uint64{5, 2, 3, 4}, r.Candidates(s.member(), group))

		s.respond = notLeader
		r.Forward(group, nil, nil, false, inASecond())
		require.Zero(t, r.Leader(group), "a wrong hint is dropped")
	})
}

func TestVoterWaitsForTheElection(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		s.leaders[group] = 0
		r.NoteLeader(group, self)
		require.False(t, r.Local(group), "a hint proves nothing")
		deadline := inASecond()
		require.False(t, r.Await(group, deadline))
		require.Zero(t, time.Since(deadline))

		s.leaders[group] = self
		require.True(t, r.Await(group, inASecond()))
		require.True(t, r.Local(group))
	})
}

func TestBarrier(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		f := func(wantIndex uint64, want state.Code) {
			t.Helper()
			index, code := r.Barrier(s.member(), group, inASecond())
			require.Equal(t, want, code)
			require.Equal(t, wantIndex, index)
		}
		serve := func(c call) ([]byte, error) { return r.ServeBarrier(c.request, nil), nil }
		s.applied = 9
		s.respond = inTurn(lost, returns(), serve)
		for _, leader := range []uint64{2, self} {
			s.leaders[group] = leader
			s.barrier = state.CodeOK
			f(9, state.CodeOK)
			s.barrier = state.CodeNotLeader
			f(0, state.CodeUnavailable)
		}
	})
}

func TestStreamsGoToLiveReplicas(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		r.Remote(chat, nil)
		r.Remote(chat, nil)
		r.ToLeader(chat, nil, 0)
		require.Equal(t, []uint64{2, 3, 2}, s.called())

		s.down = []uint64{2, 3}
		began := time.Now()
		_, code := r.Remote(chat, nil)
		require.Equal(t, state.CodeUnavailable, code)
		require.Equal(t, ForwardWait, time.Since(began))
	})
}
