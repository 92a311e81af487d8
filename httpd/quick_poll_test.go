//go:build linux

package httpd

import (
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fasthttp/websocket"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/sock"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/storetest"
)

// TestPolledAnswers are those of fasthttp's way, byte for byte.
func TestPolledAnswers(t *testing.T) {
	plain, g := newRig(t), newPolledRig(t)
	for _, r := range []*rig{plain, g.rig} {
		r.ok(201, "PUT", "/v1/contexts/c:1", "")
		r.ok(201, "PUT", "/v1/contexts/keyed", "")
	}
	c := newPolledClient(g.rig)
	same := func(id, body string, headers ...string) {
		t.Helper()
		c.isParked()
		before := g.loop.taken.Load()
		request := g.request("POST", "/v1/contexts/"+id+"/messages", body, headers...)
		c.send(request)
		require.Equal(t, plainly(plain, request), c.raw())
		require.Equal(t, before+1, g.loop.taken.Load(), "the loop has answered it")
	}
	for _, body := range appendBodies {
		same("c:1", body)
	}
	for _, r := range keyedRequests {
		same("keyed", r.body, "Idempotency-Key: "+r.key)
	}
	same("nobody", oneMessage)
	for _, code := range failureCodes() {
		if code != state.CodeNotLeader {
			plain.store.Forced.Store(int32(code))
			g.store.Forced.Store(int32(code))
			same("c:1", oneMessage, "X-Request-Id: r")
		}
	}
	plain.store.Forced.Store(int32(state.CodeOK))
	g.store.Forced.Store(int32(state.CodeOK))
	same("c:1", oneMessage)
}

// TestPollerLeavesTheRest to the connection's goroutine, and gets the connection back.
func TestPollerLeavesTheRest(t *testing.T) {
	g := newPolledRig(t)
	g.ok(201, "PUT", "/v1/contexts/c", "")
	post := g.request("POST", "/v1/contexts/c/messages", oneMessage)
	get := g.request("GET", "/v1/contexts/c", "")
	bad := g.request("POST", "/v1/contexts/c/messages", `{"message":`)
	long := longRequest(g.rig, 20_000)
	full := longRequest(g.rig, 5000)
	full = longRequest(g.rig, 5000+readBufferSize-len(full))
	require.Len(t, full, readBufferSize)
	for name, turn := range map[string]struct {
		send []string
		want []int
	}{
		"GET":                 {[]string{get}, []int{200}},
		"bad JSON":            {[]string{bad}, []int{400}},
		"pieces":              {[]string{post[:3], post[3:100], post[100:]}, []int{201}},
		"a long one":          {[]string{long}, []int{201}},
		"a long one's pieces": {[]string{long[:9000], long[9000:]}, []int{201}},
		"a full buffer":       {[]string{full}, []int{201}},
		"more than that":      {[]string{full + get}, []int{201, 200}},
		"two at once":         {[]string{post + post}, []int{201, 201}},
		"one and a half":      {[]string{post + post[:50], post[50:] + get}, []int{201, 201, 200}},
		"a mix":               {[]string{post + get + post + bad + post}, []int{201, 200, 201, 400, 201}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newPolledClient(g.rig)
			for i, piece := range turn.send {
				if i == 1 {
					eventually(t, func() bool { return c.stage() != quickParked })
				}
				c.send(piece)
			}
			for _, status := range turn.want {
				c.expect(status)
			}
			c.goesOn()
		})
	}
	t.Run("20 at once", func(t *testing.T) {
		c := newPolledClient(g.rig)
		g.ok(201, "PUT", "/v1/contexts/many", "")
		c.send(strings.Repeat(g.request("POST", "/v1/contexts/many/messages", oneMessage), 20))
		for i := range 20 {
			require.Contains(t, c.expect(201).body, `{"seq":`+itoa(i+1)+`,`)
		}
		c.goesOn()
	})
}

// TestPolledConnectionChanges: it waits with the body of a request, becomes a stream, or ends with
// a request that is none.
func TestPolledConnectionChanges(t *testing.T) {
	store := storetest.NewMemory()
	for i := range store.Shards {
		store.Shards[i].Machine.OnPublish((*state.Context).WakeSubscribers)
	}
	g := newPolledRig(t, func(cfg *Config) { cfg.Store, cfg.ReadTimeout = store, time.Second })
	post := g.request("POST", "/v1/contexts/warm/messages", oneMessage)
	c := newPolledClient(g.rig)
	c.send(strings.Replace(post[:len(post)-len(oneMessage)], "Host", "Expect: 100-continue\r\nHost", 1))
	line, err := c.r.ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "HTTP/1.1 100 Continue\r\n", line)
	_, err = c.r.ReadString('\n')
	require.NoError(t, err)
	c.send(oneMessage)
	c.expect(201)
	c.goesOn()

	d := websocket.Dialer{NetDial: func(string, string) (net.Conn, error) { return c.Conn, nil }}
	stream, _, err := d.Dial("ws://"+g.addr+"/v1/contexts/warm/stream", nil)
	require.NoError(t, err)
	other := newPolledClient(g.rig)
	require.Equal(t, "message", (&wsClient{t, stream}).must().Type)
	stream.Close()

	for request, status := range map[string]int{
		"nonsense\r\n\r\n":                    400,
		post[:len(post)-1]:                    408,
		longRequest(g.rig, 64<<10+1):          413,
		"GET /" + strings.Repeat("x", 10_000): 431,
	} {
		c := newPolledClient(g.rig)
		_, _ = io.WriteString(c, request) // it may be refused before all of it is sent
		require.True(t, c.expect(status).closed)
		c.ended()
	}
	other.goesOn()
}

// TestPolledAppendWithoutLeader: the shard's loop says that this node does not lead any more. Then
// the connection's goroutine looks for the leader.
func TestPolledAppendWithoutLeader(t *testing.T) {
	g := newPolledRig(t)
	c := newPolledClient(g.rig)
	g.loop.refuse.Store(int32(state.CodeNotLeader))
	for i := range 3 {
		c.isParked()
		c.send(g.request("POST", "/v1/contexts/warm/messages", oneMessage))
		require.Contains(t, c.expect(201).body, `{"seq":`+itoa(pollAfter+1+i)+`,`)
		require.EqualValues(t, 1+i, g.loop.taken.Load())
	}

	// In a cluster that is another node, whether this one knows it or not.
	nodes := newTestCluster(t, 2)
	c = newPolledClient(nodes.nodes[0])
	nodes.Leader.Store(1)
	seq := pollAfter
	for _, believes := range []int32{0, 1, 0, 1} { // 1: this node takes itself for the leader
		nodes.routes[0].Believes.Store(believes)
		c.send(g.request("POST", "/v1/contexts/warm/messages", oneMessage))
		require.Contains(t, c.expect(201).body, `{"seq":`+itoa(seq+1)+`,`)
		c.park()
		seq += 1 + pollAfter
	}
	require.EqualValues(t, 2, nodes.routes[0].Awaited.Load())
}

// TestPollerSurvivesPanics of a parser: the request is answered by the other way, which may meet
// the same bug.
func TestPollerSurvivesPanics(t *testing.T) {
	g := newPolledRig(t)
	c := newPolledClient(g.rig)
	one := g.request("POST", "/v1/contexts/warm/messages", oneMessage)
	// Works without a token counter.
	g.s.takenAppends = sync.Pool{New: func() any { return &takenAppend{s: g.s, w: &work{}} }}
	c.send(one)
	c.expect(201)
	c.isParked()
	works := g.s.work.New
	g.s.work = sync.Pool{New: func() any { return &work{tally: &g.s.metrics.tallies[0]} }}
	c.send(one)
	g.isError(c.expect(500), 500, "internal_error")
	c.isParked()
	require.Zero(t, g.loop.taken.Load())
	g.s.work = sync.Pool{New: works}
	g.s.takenAppends = sync.Pool{New: g.s.newTakenAppend}
	c.send(one)
	c.expect(201)
	require.EqualValues(t, 1, g.loop.taken.Load())

	// A bug that shows when the answer is made must not end the shard's loop.
	c.isParked()
	g.store.Forced.Store(250) // a code that no answer is known for
	c.send(one)
	g.isError(c.expect(500), 500, "internal_error")
	require.EqualValues(t, 2, g.loop.taken.Load())
	g.store.Forced.Store(int32(state.CodeOK))
	c.goesOn()
}

// TestPollerHasNoRoom: the kernel refuses another socket. Then the connection's goroutine reads.
func TestPollerHasNoRoom(t *testing.T) {
	g := newPolledRig(t)
	c := newPolledClient(g.rig)
	// Its set is none of the kernel's.
	full := &poller{s: g.s, set: &sock.Set{}, conns: map[uintptr]*conn{}}
	c.served.quick.poller = full
	c.send(g.request("GET", "/v1/contexts/warm", ""))
	c.expect(200)
	for range pollAfter + 2 {
		c.send(g.request("POST", "/v1/contexts/warm/messages", oneMessage))
		c.expect(201)
	}
	eventually(t, func() bool { return c.stage() == quickWaiting })
	full.mu.Lock()
	defer full.mu.Unlock()
	require.Empty(t, full.conns)
	require.Zero(t, g.loop.taken.Load())
}

// TestPollerSubmitsInParts: appends that were read first do not wait until all others are parsed.
func TestPollerSubmitsInParts(t *testing.T) {
	procs := runtime.GOMAXPROCS(pollerProcs) // one poller
	g := newPolledRig(t)
	g.ok(201, "PUT", "/v1/contexts/c", "")
	runtime.GOMAXPROCS(procs)
	long := longRequest(g.rig, 7000)
	var clients []*polledClient
	for range 3 * submitBytes / len(long) {
		clients = append(clients, newPolledClient(g.rig))
	}
	gate, began, sizes := make(chan struct{}), make(chan struct{}, 1), []int(nil)
	g.s.cfg.Submit = func(subs []shard.Submission) {
		if sizes = append(sizes, len(subs)); len(sizes) == 1 {
			began <- struct{}{}
			<-gate // until all others have sent
		}
		g.loop.submit(subs)
	}
	clients[0].send(long)
	<-began
	for _, c := range clients[1:] {
		c.send(long)
	}
	close(gate)
	for _, c := range clients {
		c.expect(201)
	}
	most := submitBytes/len(long) + 1
	for _, n := range sizes {
		require.LessOrEqual(t, n, most)
	}
}
