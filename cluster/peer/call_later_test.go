package peer

import (
	"bytes"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// outcome is what a call has ended with.
type outcome struct {
	answer []byte
	err    error
}

// later makes a call that nobody waits for. Its outcome arrives in the channel, and must do so
// once. An error of CallLater itself is one, too.
func (r *rig) later(kind uint8, req []byte, timeout time.Duration) <-chan outcome {
	ended := make(chan outcome, 1)
	var times atomic.Int32
	end := func(answer []byte, err error) {
		if times.Add(1) > 1 {
			r.t.Error("a call has ended twice")
			return
		}
		ended <- outcome{bytes.Clone(answer), err}
	}
	if err := r.tr.CallLater(2, kind, req, timeout, end); err != nil {
		end(nil, err)
	}
	r.tr.Flush()
	return ended
}

// ledger compares the counters of r with ok calls that were answered.
func (r *rig) ledger(ok int) {
	r.t.Helper()
	var s Stats
	r.tr.Stats(&s)
	require.EqualValues(r.t, s.Calls, uint64(ok)+s.CallsNotSent+s.CallsTimeout+s.CallsUnknown)
}

// TestCallLater: every answer comes once and whole, whichever connection it and its request take.
func TestCallLater(t *testing.T) {
	a, b := pair(t, nil)
	sizes := []int{0, 1, 300, largeMin - 100, largeMin, largeMin + 1, 1 << 20}
	for round := range 3 { // the first large request asks for a connection of its own
		for i, size := range sizes {
			req := pattern(make([]byte, size), i+round)
			got := <-a.later(9, req, time.Minute)
			require.NoError(t, got.err)
			require.True(t, bytes.Equal(append([]byte{1, 9}, req...), got.answer), "%d bytes", size)
		}
		eventually(t, "the connection for large requests", func() bool {
			return a.tr.view.Load().find(2).large.session.Load() != nil
		})
	}
	a.ledger(3 * len(sizes))
	require.Positive(t, b.tr.counters.lanes[laneAnswers].bytesOut.Load())

	full := &a.tr.answersIn
	full.Add(int64(full.Max))
	require.ErrorIs(t, (<-a.later(9, make([]byte, largeMin), time.Minute)).err, ErrDropped)
	full.Add(-int64(full.Max))
	require.ErrorIs(t, (<-a.later(9, untouched(t, maxFrame), time.Minute)).err, ErrTooLarge)
	a.ledger(3 * len(sizes))
}

// TestReplacedConnectionEndsCalls: their callbacks run while nobody holds a lock of the transport.
func TestReplacedConnectionEndsCalls(t *testing.T) {
	a := newRig(t, 1, nil)
	a.start(a, newRig(t, 2, nil))
	p := a.tr.view.Load().find(2)
	inbound := func() *session {
		conn, other := net.Pipe()
		t.Cleanup(func() { _ = other.Close() })
		return newSession(p, laneData, conn, false)
	}
	old := inbound()
	require.True(t, p.adopt(old))
	ended := make(chan error, 1)
	_, err := old.call(9, nil, nil, time.Now().Add(time.Minute).UnixNano(), func(_ []byte, err error) {
		free := make(chan struct{})
		go func() {
			a.tr.Stats(new(Stats)) // takes the locks
			close(free)
		}()
		select {
		case <-free:
		case <-time.After(10 * time.Second):
			t.Error("the callback runs under a lock")
		}
		ended <- err
	})
	require.NoError(t, err)
	require.True(t, p.adopt(inbound()))
	require.ErrorIs(t, <-ended, ErrNotSent)
}

// TestManyCallsLater: they share a connection with calls that wait, and each gets its own answer.
func TestManyCallsLater(t *testing.T) {
	a, _ := pair(t, nil)
	const callers, each = 16, 200
	var wrong atomic.Int64
	var ended [callers * each]atomic.Int32
	var group, open sync.WaitGroup
	for g := range callers {
		group.Go(func() {
			for i := range each {
				n := g*each + i
				req := pattern(make([]byte, 4+n*7%3000), n)
				want := append([]byte{1, 3}, req...)
				if i%4 == 0 {
					got, err := a.tr.Call(2, 3, req, nil, time.Minute)
					if err != nil || !bytes.Equal(want, got) {
						wrong.Add(1)
					}
					ended[n].Add(1)
					continue
				}
				open.Add(1)
				err := a.tr.CallLater(2, 3, req, time.Minute, func(answer []byte, err error) {
					if err != nil || !bytes.Equal(want, answer) {
						wrong.Add(1)
					}
					ended[n].Add(1)
					open.Done()
				})
				if err != nil {
					wrong.Add(1)
					open.Done()
				}
				if i%8 == 1 {
					a.tr.Flush()
				}
			}
		})
	}
	group.Wait()
	open.Wait()
	require.Zero(t, wrong.Load())
	for n := range ended {
		require.EqualValues(t, 1, ended[n].Load(), "call %d", n)
	}
	a.ledger(callers * each)
}

// TestLateAnswerOfCallLater: time runs out once, and the answer that comes afterwards is nobody's.
func TestLateAnswerOfCallLater(t *testing.T) {
	leave := make(chan struct{})
	a, _ := pair(t, func(_ *rig, c *Config) {
		c.Serve = func(_ uint64, kind uint8, req, dst []byte) []byte {
			if kind == 2 {
				<-leave
			}
			return append(dst, req...)
		}
	})
	slow := a.later(2, []byte("slow"), time.Millisecond)
	require.Equal(t, outcome{nil, ErrTimeout}, <-slow)
	second := a.later(2, []byte("second"), time.Minute) // in the same slot
	close(leave)
	require.Equal(t, outcome{[]byte("second"), nil}, <-second)
	eventually(t, "the late answer", func() bool { return a.tr.counters.lateAnswers.Load() == 1 })
	require.EqualValues(t, 1, a.tr.counters.callsTimeout.Load())
	a.ledger(1)
}

// TestTooManyCallsLater: the first one past callsMax is refused, and its done is not called.
func TestTooManyCallsLater(t *testing.T) {
	var mu sync.Mutex
	var held []Caller
	count := func() int { mu.Lock(); defer mu.Unlock(); return len(held) }
	a, b := pair(t, func(_ *rig, c *Config) {
		c.Take = func(_ uint64, calls []Incoming) {
			mu.Lock()
			defer mu.Unlock()
			for i := range calls {
				calls[i].Taken = true
				held = append(held, calls[i].Caller)
			}
		}
	})
	var answered atomic.Int64
	done := func(_ []byte, err error) {
		if err == nil {
			answered.Add(1)
		}
	}
	for range callsMax {
		require.NoError(t, a.tr.CallLater(2, 1, nil, time.Hour, done))
	}
	never := func([]byte, error) { t.Error("done of a call that was refused") }
	require.ErrorIs(t, a.tr.CallLater(2, 1, nil, time.Hour, never), ErrOverloaded)
	_, err := a.tr.Call(2, 1, nil, nil, time.Hour)
	require.ErrorIs(t, err, ErrOverloaded)
	a.tr.Flush()
	eventually(t, "all have arrived", func() bool { return count() == callsMax })
	for _, c := range held {
		c.Leave(nil)
	}
	b.tr.Flush()
	eventually(t, "all are answered", func() bool { return answered.Load() == callsMax })
	require.NoError(t, a.tr.CallLater(2, 1, nil, time.Hour, done))
	a.tr.Flush()
	eventually(t, "there is room again", func() bool { return count() == callsMax+1 })
	held[callsMax].Leave(nil)
	b.tr.Flush()
	eventually(t, "it is answered", func() bool { return answered.Load() == callsMax+1 })
	a.ledger(callsMax + 1)
	require.EqualValues(t, 2, a.tr.counters.callsNotSent.Load())
}

// TestDoneCallsAgain: after an answer, after its time, and after the loss of its connection.
func TestDoneCallsAgain(t *testing.T) {
	leave := make(chan struct{})
	a, _ := pair(t, func(_ *rig, c *Config) {
		c.Serve = func(_ uint64, kind uint8, _, dst []byte) []byte {
			if kind == 2 {
				<-leave
			}
			return dst
		}
	})
	defer close(leave)
	// chain calls as often as it says, each time from done of the call before, and then says
	// with what the first one has ended.
	chain := func(kind uint8, timeout time.Duration, calls int) chan error {
		ended := make(chan error, 1)
		var first error
		var done func([]byte, error)
		done = func(_ []byte, err error) {
			if first == nil {
				first = err
			}
			if calls--; calls > 0 && a.tr.CallLater(2, 1, nil, time.Minute, done) == nil {
				a.tr.Flush()
				return
			}
			ended <- first // after the loss of a connection there may be no other yet
		}
		require.NoError(t, a.tr.CallLater(2, kind, nil, timeout, done))
		a.tr.Flush()
		return ended
	}
	require.NoError(t, <-chain(1, time.Minute, 100))
	require.ErrorIs(t, <-chain(2, time.Millisecond, 3), ErrTimeout)
	lost := chain(2, time.Minute, 3)
	s := a.tr.view.Load().find(2).shared()
	eventually(t, "it has left", func() bool { return s.waiting() > 0 && s.queued() == 0 })
	s.fail(errSilent)
	require.ErrorIs(t, <-lost, ErrUnknown)
}

// TestCallsLaterLeaveWithFlush: all in one write. Without Flush the housekeeping sends them soon.
func TestCallsLaterLeaveWithFlush(t *testing.T) {
	s, server := loneSession(t, laneData)
	p := s.p
	p.data.session.Store(s)
	for i := range 3 {
		_, err := s.call(7, fmt.Append(nil, "request ", i), nil, time.Now().Add(time.Hour).UnixNano(), func([]byte, error) {})
		require.NoError(t, err)
	}
	require.Positive(t, s.queued())
	require.Empty(t, s.wake)
	require.True(t, p.left.Load())
	p.flush()
	require.Zero(t, s.queued())
	require.False(t, p.left.Load())
	require.EqualValues(t, 1, s.t.counters.lanes[laneData].writes.Load())
	var mem []byte
	for i := range 3 {
		kind, body, err := readFrame(server, &mem, 100)
		require.NoError(t, err)
		require.EqualValues(t, kindCall, kind)
		require.Equal(t, fmt.Sprintf("%c\x07request %d", i, i), string(body))
	}

	a, _ := pair(t, nil)
	ended := make(chan error, 1)
	require.NoError(t, a.tr.CallLater(2, 1, nil, time.Minute, func(_ []byte, err error) { ended <- err }))
	require.NoError(t, <-ended)
}
