package client

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOverloadBacksOffOnEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Client{Addr: "http://a.invalid,http://b.invalid,http://c.invalid"}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		overloaded := &Error{Status: 503, Code: "overloaded", RetryAfter: 3 * time.Second}
		var times []time.Time
		nodes := map[string]bool{}
		err := c.retry(ctx, readWork, attempts{}, func(node string, _ silenceLimit) error {
			times = append(times, time.Now())
			nodes[node] = true
			return overloaded
		})
		require.ErrorIs(t, err, overloaded)
		require.Len(t, nodes, 3)
		for i, most := range []float64{1, 2, 4, 8, 8} {
			pause := times[i+1].Sub(times[i]) - overloaded.RetryAfter
			require.GreaterOrEqual(t, pause.Seconds(), most/2)
			require.LessOrEqual(t, pause.Seconds(), most)
		}
		require.NotEqual(t, times[4].Sub(times[3]), times[5].Sub(times[4]), "the pause is not random")
	})
}

func TestDeadlineKeepsTheLastResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Client{Addr: "http://a.invalid"}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		hasResponded := false
		err := c.retry(ctx, readWork, attempts{}, func(node string, _ silenceLimit) error {
			if !hasResponded {
				hasResponded = true
				return &Error{Status: 503, Code: ErrUnavailable, Message: "the shard has no leader"}
			}
			<-ctx.Done()
			return lost(ctx, node, ctx.Err())
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		var response *Error
		require.ErrorAs(t, err, &response)
		require.Equal(t, ErrUnavailable, response.Code)
		require.True(t, response.Repeated, "the attempt that was cut off may have been carried out")
	})
}

// The store serves 40 requests a second, and gets twice as many calls.
func TestOverloadHoldsOtherCallsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Client{Addr: "http://a.invalid"}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		places := make(chan struct{}, 40)
		var served, rejected atomic.Int64
		attempt := func(string, silenceLimit) error {
			select {
			case places <- struct{}{}:
			default:
				rejected.Add(1)
				return &Error{Status: 503, Code: "overloaded", RetryAfter: time.Second}
			}
			time.Sleep(time.Second)
			served.Add(1)
			<-places
			return nil
		}
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			synctest.Wait()
			for range 80 {
				go c.retry(ctx, readWork, attempts{}, attempt)
			}
		}
		time.Sleep(2 * throttleTime)
		require.Greater(t, served.Load(), int64(5*40*throttleCut))
		require.Less(t, rejected.Load(), int64(150), "backoff alone leaves over 200")
		for range 1000 {
			require.True(t, c.throttle.tryEnter(), "the limit has ended")
		}
	})
}
