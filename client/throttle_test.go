package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// fullClient returns a client that has met an overload, and has as many requests in flight as it allows.
func fullClient(t *testing.T) *Client {
	c := &Client{Addr: "http://a.invalid,http://b.invalid"}
	require.NoError(t, c.prepare())
	c.node.Store(0) // earlier clients have shared it
	require.True(t, c.throttle.tryEnter())
	c.throttle.leave(&Error{Status: 503, Code: codeOverloaded}, attempts{})
	for range throttleMin {
		require.True(t, c.throttle.tryEnter())
	}
	return c
}

func TestHeldCallsGoWhenAPlaceIsFree(t *testing.T) {
	for wait, want := range map[time.Duration][]int{fairWait: {0, 1, 2}, fairWait + 1: {2, 1, 0}} {
		synctest.Test(t, func(t *testing.T) {
			c := fullClient(t)
			var order []int
			var nodes []string
			for i := range want {
				go c.retry(t.Context(), readWork, attempts{}, func(node string, _ silenceLimit) error {
					order = append(order, i)
					nodes = append(nodes, node)
					return &Error{Status: 404} // a success would raise the limit
				})
				synctest.Wait()
			}
			time.Sleep(wait)
			require.Empty(t, order)
			c.node.Store(1)
			c.throttle.leave(errSilent, attempts{})
			synctest.Wait()
			require.Equal(t, want, order)
			require.NotContains(t, nodes, "http://a.invalid", "the client has failed over meanwhile")
		})
	}
}

func TestHeldCallsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fullClient(t)
		call := func() (time.Duration, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			began := time.Now()
			err := c.retry(ctx, readWork, attempts{}, func(string, silenceLimit) error { return nil })
			return time.Since(began), err
		}
		took, err := call()
		require.ErrorIs(t, err, codeOverloaded)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 5*time.Second, took)
		require.Zero(t, c.throttle.held.len())
		require.EqualValues(t, throttleMin, c.throttle.inFlight)

		hold := func(calls int) {
			c.throttle.held = heldCalls{}
			for range calls {
				c.throttle.held.add(work{}, attempts{})
			}
		}
		hold(maxBacklog)
		took, _ = call()
		require.Equal(t, 5*time.Second, took, "a burst may wait")
		took, _ = call()
		require.Zero(t, took, "it has become a backlog")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.False(t, c.throttle.wait(ctx, work{}, attempts{sent: true}))
		require.Error(t, ctx.Err(), "a retry still waits")

		hold(maxHeldCalls)
		took, err = call()
		require.ErrorIs(t, err, codeOverloaded)
		require.Zero(t, took)
	})
}

func TestLimitFallsAtOnceAndRisesSlowly(t *testing.T) {
	var limiter throttle
	for range 1000 {
		require.True(t, limiter.tryEnter())
	}
	limiter.leave(&Error{Status: 503, Code: codeOverloaded}, attempts{})
	require.EqualValues(t, 32, limiter.limit)
	for range 32 + 33 + 34 {
		limiter.leave(nil, attempts{})
	}
	require.InDelta(t, 35, limiter.limit, 0.1, "one more for each round of requests")
}
