package route

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

func follow(r *Router) state.Code { return r.Follow(chat, &state.View{}) }

func TestFollowLeavesDoubtfulReadsToTheLeader(t *testing.T) {
	for name, doubt := range map[string]func(*script){
		"no cluster":          func(s *script) { s.joining = true },
		"removed node":        func(s *script) { s.removed = true },
		"no node can confirm": func(s *script) { s.asks = [2]uint64{} },
		"expired context":     func(s *script) { s.expired = true },
		"silent leader":       func(s *script) { s.respond = silent },
		"deposed leader":      func(s *script) { s.respond = returns(make([]byte, pointAnswer)...) },
		"short response":      func(s *script) { s.respond = returns(1, 2, 3) },
		"replica is behind":   func(s *script) { s.respond = points(1) },
		"replica is unreadable": func(s *script) {
			s.load = func() (*state.Context, state.Code) { return nil, state.CodeUnavailable }
		},
		"context expires during the call": func(s *script) {
			s.respond = func(c call) ([]byte, error) {
				s.expired = true
				return points(0)(c)
			}
		},
		"replica is dropped during the call": func(s *script) {
			s.respond = func(c call) ([]byte, error) {
				s.lives++
				return points(0)(c)
			}
		},
		"replica is dropped during the load": func(s *script) {
			s.load = func() (*state.Context, state.Code) {
				s.lives++
				return nil, state.CodeNotFound
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, func(t *testing.T, r *Router, s *script) {
				require.Equal(t, state.CodeNotFound, follow(r))
				doubt(s)
				require.Equal(t, state.CodeNotLeader, follow(r))
			})
		})
	}
}

// A write is acknowledged while the leader's response to an earlier read is on its way.
func TestReadDoesNotShareTheCallInFlight(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		var late *pointCall
		s.respond = inTurn(func(c call) ([]byte, error) {
			var first bool
			_, late, first = r.points.join(time.Now().UnixNano(), 2, group)
			require.True(t, first)
			_, later, first := r.points.join(time.Now().UnixNano(), 2, group)
			require.False(t, first)
			require.Same(t, late, later, "reads that wait share the next call")
			return points(5)(c)
		}, points(6))
		require.EqualValues(t, 5, r.readPoint(2, group).Index)
		r.askPoints(2, r.points.nodes[2])
		require.EqualValues(t, 6, late.point(group).Index)
	})
}

func TestConcurrentReadsSeeEarlierCommits(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		var committed atomic.Uint64
		s.respond = func(c call) ([]byte, error) {
			defer runtime.Gosched() // the response is on its way
			return points(committed.Load())(c)
		}
		var readers sync.WaitGroup
		for g := range uint32(8) {
			readers.Go(func() {
				for range 200 {
					written := committed.Add(1)
					point := r.readPoint(2, g/2)
					if point.Term != termOf(g/2) || point.Index < written {
						t.Errorf("group %d got %+v after index %d", g/2, point, written)
						return
					}
				}
			})
		}
		readers.Wait()
	})
}

// A node that does not know the call costs one round trip a second.
func TestOlderLeaderIsNotAskedAgain(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		s.respond = returns()
		for range 2 {
			require.Equal(t, state.CodeNotLeader, follow(r))
			require.Equal(t, state.CodeNotLeader, follow(r))
			require.Len(t, s.called(), 1)
			time.Sleep(pointPause)
		}
		s.respond = points(0)
		require.Equal(t, state.CodeNotFound, follow(r))
		require.Equal(t, state.CodeNotFound, follow(r))
	})
}

// While a replica catches up, one read a second waits for it.
func TestReplicaThatIsBehindIsLeftAlone(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		s.respond = points(9)
		began := time.Now()
		require.Equal(t, state.CodeNotLeader, follow(r))
		require.Equal(t, state.CodeNotLeader, follow(r))
		require.Equal(t, pointWait, time.Since(began))

		until := began.Add(pointPause).UnixNano()
		require.False(t, r.points.tries(until-1, group))
		require.True(t, r.points.tries(until, group), "one finds out")
		require.False(t, r.points.tries(until, group), "the others do not wait for it")

		s.applied = 9
		time.Sleep(2 * pointPause)
		require.Equal(t, state.CodeNotFound, follow(r))
		require.Equal(t, state.CodeNotFound, follow(r))
	})
}

func TestServePoints(t *testing.T) {
	scripted(t, func(t *testing.T, r *Router, s *script) {
		s.leaders[3] = self
		s.applied = 9
		request := []byte{3, 0, 4, 0}
		var response []byte
		caller := peer.CallerFunc(func(b []byte) { response = slices.Clone(b) })
		calls := []peer.Incoming{{Kind: peer.KindHTTP}, {Kind: peer.KindReadPoints, Request: request, Caller: caller}}
		r.TakePoints(2, calls)
		require.False(t, calls[0].Taken)
		require.True(t, calls[1].Taken)
		require.Equal(t, shard.ReadPoint{Term: termOf(3), Index: 9}, pointAt(response, 0))
		require.Equal(t, shard.ReadPoint{Term: termOf(4), Index: shard.Follows}, pointAt(response, 1))
		require.Zero(t, pointAt(r.ServePoints(5, request, nil), 0), "node 5 is no voter")
	})
}
