package cluster

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/route"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// later writes key by ForwardLater, and waits for what Forwarded says of it. sent is false where
// ForwardLater has refused it.
func (n *rigNode) later(key string, again bool) (answer string, code state.Code, sent bool) {
	group := state.Of([]byte(key))
	req := append(binary.LittleEndian.AppendUint32([]byte{'w'}, group), key...)
	ended := make(chan struct{})
	sent = n.ForwardLater(group, req, again, func(b []byte, err error) {
		b, code = route.Forwarded(b, err)
		answer = string(b)
		close(ended) // a second call panics
	})
	if sent {
		n.FlushForwards()
		<-ended
	}
	return answer, code, sent
}

// like returns a new key of the same shard as key.
func like(key string, try int) string {
	for i := 0; ; i++ {
		if k := fmt.Sprintf("%s/%d/%d", key, try, i); state.Of([]byte(k)) == state.Of([]byte(key)) {
			return k
		}
	}
}

// TestForwardLater: the leader answers, and forwards nothing itself.
func TestForwardLater(t *testing.T) { inFakeTime(t, testForwardLater) }

func testForwardLater(t *testing.T, r *rig) {
	slow := func(o *Options) { o.pace.SpreadAfter = 1 << 60 } // nobody moves leaders here
	r.found(slow, "a", "b", "c")
	a, b := r.nodes["a"], r.nodes["b"]
	for _, again := range []bool{false, true} {
		r.wait("the leader answers", func() bool { // at once, unless there is an election
			key, _ := r.led("a")
			answer, code, sent := b.later(key, again)
			if !sent || code != state.CodeOK {
				return false
			}
			require.Equal(t, string([]byte{byte(state.CodeOK)}), answer)
			require.Equal(t, state.CodeOK, r.answer("a read", func() state.Code { return b.get(key) }))
			_, _, sent = a.later(key, again)
			return !sent
		})
	}

	// A leader that loses its leadership before the request is served.
	to := r.nodes["c"].member.Load().id
	try := 0
	r.wait("a leader that leads no more refuses", func() bool {
		key, group := r.led("a")
		try++
		key = like(key, try)
		a.mu.Lock()
		a.hook = func([]byte) {
			for end := time.Now().Add(forwardWait); a.Local(group) && time.Now().Before(end); time.Sleep(time.Millisecond) {
				_ = a.Shard().Transfer(group, to) // it may take some
			}
		}
		a.mu.Unlock()
		answer, code, sent := b.later(key, false)
		a.mu.Lock()
		a.hook = nil
		a.mu.Unlock()
		if !sent || code != state.CodeNotLeader {
			return false
		}
		require.Empty(t, answer)
		require.Equal(t, state.CodeNotFound, r.answer("a read", func() state.Code { return b.get(key) }))
		return true
	})
}

// TestForwardLaterWithoutReplica: a node that holds nothing of the shard finds its leader.
func TestForwardLaterWithoutReplica(t *testing.T) { inFakeTime(t, testForwardLaterWithoutReplica) }

func testForwardLaterWithoutReplica(t *testing.T, r *rig) {
	// Nobody coordinates: replicas stay where they are.
	still := func(o *Options) { o.pace.SettleIn = 1 << 60 }
	r.found(still, "a")
	b := r.listen("b").start(r.seeds, still)
	r.wait("b has the map", func() bool { _, why := b.Ready(); return why == "catching_up" })
	r.wait("the leader answers", func() bool { // at once, unless there is an election
		_, code, sent := b.later("far", true)
		return sent && code == state.CodeOK
	})
}

// TestLostAnswerOfForwardLater: the leader has the request, and nobody may say that nothing was
// written.
func TestLostAnswerOfForwardLater(t *testing.T) { inFakeTime(t, testLostAnswerOfForwardLater) }

func testLostAnswerOfForwardLater(t *testing.T, r *rig) {
	r.found(func(o *Options) { o.pace.SpreadAfter = 1 << 60 }, "a", "b", "c")
	a, b := r.nodes["a"], r.nodes["b"]
	r.wait("the leader has the request", func() bool { // at once, unless there is an election
		key, _ := r.led("a")
		entered, release, ended := make(chan struct{}), make(chan struct{}), make(chan state.Code, 1)
		defer close(release)
		a.mu.Lock()
		a.hook = func([]byte) { close(entered); <-release }
		a.mu.Unlock()
		go func() {
			_, code, sent := b.later(key, false)
			if !sent {
				code = state.CodeUnavailable
			}
			ended <- code
		}()
		select {
		case <-entered:
		case <-ended:
			return false
		}
		a.cut()
		b.cut()
		require.Equal(t, state.CodeTimeout, <-ended)
		return true
	})
}

// TestForwardLaterToALeaderThatStops: CodeNotLeader is the word that nothing was written, whatever
// moment the leader stops or is cut off at.
func TestForwardLaterToALeaderThatStops(t *testing.T) {
	r := newRig(t) // fake time would stand still under the load of the writers
	r.found(nil, "a", "b", "c")
	a, b := r.nodes["a"], r.nodes["b"]
	const writers = 32
	var mu sync.Mutex
	ends := map[string]state.Code{}
	var stopped atomic.Bool
	var group sync.WaitGroup
	for w := range writers {
		group.Go(func() {
			for i := 0; !stopped.Load(); i++ {
				key := fmt.Sprintf("late-%d-%d", w, i)
				answer, code, sent := b.later(key, i%2 == 0)
				if !sent || code == state.CodeOK && answer != string([]byte{byte(state.CodeOK)}) {
					time.Sleep(time.Millisecond)
					continue // refused: by this node, or by a shard
				}
				mu.Lock()
				ends[key] = code
				mu.Unlock()
			}
		})
	}
	ended := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(ends)
	}
	awaitWrites := func() {
		before := ended()
		r.wait("more writes", func() bool { return ended() >= before+4*writers })
	}
	for range 5 {
		awaitWrites()
		a.cut()
	}
	awaitWrites()
	a.HandOver(t.Context())
	a.stop()
	stopped.Store(true)
	group.Wait()

	count := map[state.Code]int{}
	for _, code := range ends {
		count[code]++
	}
	t.Log(count)
	require.Positive(t, count[state.CodeOK])
	require.Len(t, ends, count[state.CodeOK]+count[state.CodeNotLeader]+count[state.CodeTimeout])
	checked := 0
	for key, code := range ends {
		want := state.CodeOK
		switch code {
		case state.CodeTimeout:
			continue // nobody knows
		case state.CodeNotLeader:
			want = state.CodeNotFound
		default:
			if checked++; checked > 200 {
				continue
			}
		}
		require.Equal(t, want, r.answer("a read", func() state.Code { return b.get(key) }), "%s: %v", key, code)
	}

	// Alone, b finds no leader, and says so at once.
	r.nodes["c"].stop()
	r.wait("b knows no leader", func() bool {
		_, code, sent := b.later("alone", true)
		if sent {
			require.Contains(t, []state.Code{state.CodeNotLeader, state.CodeTimeout}, code)
		}
		return !sent && !b.Local(state.Of([]byte("alone")))
	})
}
